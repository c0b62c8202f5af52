package harness

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"
)

// WaitForAnswer repeats an HTTP request until the status and the body together contain a text.
func WaitForAnswer(t testing.TB, web *http.Client, method, url, want string) {
	t.Helper()
	Eventually(t, time.Minute, method+" "+url+" answers "+want, func() error {
		req, _ := http.NewRequest(method, url, nil)
		resp, err := web.Do(req)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		if answer := resp.Status + string(body); !strings.Contains(answer, want) {
			return fmt.Errorf("got %.1000s", answer)
		}
		return err
	})
}
