package plan

import "yakt/controller/access"

// allowed reports whether the caller has a permission.
func (v *View) allowed(op access.Operation, on access.Resource) bool {
	return v.Settings.Authorizer.Allowed(v.Image, v.Caller, op, on)
}

// needs refuses an operation for which the caller lacks the permission. Everything that the caller
// may do passes as nil.
func (v *View) needs(op access.Operation, on access.Resource) *Refusal {
	if v.allowed(op, on) {
		return nil
	}
	denial := access.Denial{Operation: op, Resource: on}
	if v.Denied == (access.Denial{}) {
		v.Denied = denial
	}
	return Denied(denial)
}

// Denied returns the refusal for a denial. Its message only repeats the request, so it never
// reveals whether the resource exists.
func Denied(d access.Denial) *Refusal {
	return refuse(d.Err(), "You need the permission %s on %s; ask an administrator for an ACL.", d.Operation, d.Resource)
}
