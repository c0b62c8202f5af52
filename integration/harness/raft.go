package harness

import (
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// AskForRaft asks the node to speak raft on a new connection, as docs/design/formats.md describes it. It
// returns the reason if the node refuses the credentials. It names no process, which a node only notices
// after it has accepted those.
func (y *Yakt) AskForRaft(conn net.Conn) (refusal string, err error) {
	if err := conn.SetDeadline(time.Now().Add(requestTimeout)); err != nil {
		return "", err
	}
	identity, err := os.ReadFile(filepath.Join(y.Dir, "meta.properties"))
	if err != nil {
		return "", err
	}
	_, directory, _ := strings.Cut(string(identity), "directory.id=")
	hello := "YAKtraft\x01"
	for _, part := range []string{y.ClusterID, "9:AAAAAAAAAAAAAAAAAAAAAQ", "1:" + strings.Fields(directory)[0]} {
		hello += string(rune(len(part))) + part
	}
	if _, err := io.WriteString(conn, hello); err != nil {
		return "", err
	}
	answer := make([]byte, len("YAKtraft\x01"))
	if _, err := io.ReadFull(conn, answer); err != nil {
		return "", err
	}
	for range 3 { // the last part is the reason
		length := make([]byte, 1)
		_, err := io.ReadFull(conn, length)
		part := make([]byte, length[0])
		_, err2 := io.ReadFull(conn, part)
		if err := errors.Join(err, err2); err != nil {
			return "", err
		}
		refusal = string(part)
	}
	if refusal == "the handshake names no address and no process" {
		return "", nil
	}
	return refusal, nil
}
