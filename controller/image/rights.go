package image

import "yakt/controller/image/internal/cow"

// SharesRights reports whether no record between two images has touched an ACL, a SCRAM credential or a delegation token. It
// takes constant time.
func (i *Image) SharesRights(other *Image) bool {
	return cow.LastWriter(&i.acls.byID) == cow.LastWriter(&other.acls.byID) &&
		cow.LastWriter(&i.scram) == cow.LastWriter(&other.scram) &&
		cow.LastWriter(&i.tokens) == cow.LastWriter(&other.tokens)
}
