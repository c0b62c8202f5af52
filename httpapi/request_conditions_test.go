package httpapi

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestConditionalHeaderIsHonouredOrRefused(t *testing.T) {
	const date = "Tue, 05 Jan 2027 12:00:00 GMT"
	for _, header := range [][2]string{
		{"If-Match", `"7"`}, {"If-Match", "*"}, {"If-Match", ""}, {"If-None-Match", `"7"`}, {"If-None-Match", "*"},
		{"If-Modified-Since", date}, {"If-Unmodified-Since", date}, {"If-Range", `"7"`},
	} {
		for _, method := range []string{"GET", "PATCH", "DELETE"} {
			// A standby must refuse it itself, since it would forward the request without the header.
			for _, standby := range []bool{false, true} {
				fake := &fakeController{image: with(emptyImage(), topicOn("t", 1, 101)...), standby: standby}
				r := httptest.NewRequest(method, "/v1/topics/t", nil)
				r.Header.Set(header[0], header[1])
				w := httptest.NewRecorder()
				serverOf(fake).ServeHTTP(w, r)

				if method == "GET" && header == [2]string{"If-None-Match", `"7"`} {
					if w.Code != http.StatusOK {
						t.Errorf("a read with a tag that does not match gets %d", w.Code)
					}
				} else if detail := checkProblem(t, w, http.StatusBadRequest); !strings.Contains(detail, header[0]) || fake.asked != nil {
					t.Errorf("%s with %q: the response is %q, and the controller got %v", method, header, detail, fake.asked)
				}
			}
		}
	}
}
