package download

// This file fetches the archive of a release, and checks its SHA-512.

import (
	"context"
	"crypto/sha512"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"yakt/records/text/printed"
)

const (
	// ApacheArchive has all releases. Apache's other servers have only the latest ones.
	ApacheArchive = "https://archive.apache.org/dist/kafka"
	// reportInterval is the longest time between two lines of progress, while data arrives.
	reportInterval = 10 * time.Second
)

var (
	// maxArchiveBytes keeps a wrong mirror from filling the disk. A release has about 130 MiB.
	maxArchiveBytes int64 = 512 << 20
	// stallTimeout ends a download for which nothing arrives. A slow one continues.
	stallTimeout = time.Minute
)

// A Mirror is the address of a folder that has a folder for each version, as ApacheArchive does.
type Mirror struct{ folder *url.URL }

// ParseMirror reads the address of a mirror. Its errors do not quote that, because it may contain a password.
func ParseMirror(address string) (Mirror, error) {
	folder, err := url.Parse(address)
	if err != nil || folder.Host == "" || folder.Scheme != "https" && folder.Scheme != "http" {
		return Mirror{}, errors.New("the mirror is no HTTP or HTTPS address like " + ApacheArchive)
	}
	if strings.HasSuffix(folder.Path, archiveSuffix) {
		return Mirror{}, errors.New("the mirror is the address of a file; name the folder that contains the versions, like " + ApacheArchive)
	}
	return Mirror{folder}, nil
}

// fetch saves the release's archive in a file. It returns an error unless the file has the release's checksum.
func (r Release) fetch(ctx context.Context, mirror Mirror, path string, report func(string)) error {
	address := mirror.folder.JoinPath(r.Version, r.name()+archiveSuffix)
	shown := &url.URL{Scheme: address.Scheme, Host: address.Host, Path: address.Path} // The user and the query may be secret.
	report(fmt.Sprintf("Downloading %s", shown))

	file, err := os.Create(path)
	if err != nil {
		return err
	}
	defer file.Close()
	hash := sha512.New()
	err = get(ctx, address, io.MultiWriter(file, hash), report)

	_, isDiskErr := errors.AsType[*os.PathError](err)
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case isDiskErr:
		return err
	case err != nil:
		return fmt.Errorf("cannot download %s: %w; try again, or name another --mirror", shown, err)
	}
	if sum := hex.EncodeToString(hash.Sum(nil)); sum != r.sha512 {
		return fmt.Errorf("%s is not Apache's release, because its SHA-512 begins with %.16s instead of %.16s; name another --mirror",
			shown, sum, r.sha512)
	}
	return file.Close()
}

// get writes the content of an address to a writer.
func get(ctx context.Context, address *url.URL, to io.Writer, report func(string)) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stalled := fmt.Errorf("nothing has arrived for %s", printed.Duration(stallTimeout))
	stall := time.AfterFunc(stallTimeout, func() { cancel(stalled) })
	defer stall.Stop()

	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address.String(), nil)
	if err != nil {
		return withoutAddress(err)
	}
	// Some servers call an archive gzip-encoded. Without this header, Go would then decompress it before the checksum.
	request.Header.Set("Accept-Encoding", "identity")
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return withoutAddress(err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("the server responds with %s", response.Status)
	}

	tooLarge := fmt.Errorf("it is larger than %s, unlike any release", printed.Bytes(maxArchiveBytes))
	if response.ContentLength > maxArchiveBytes {
		return tooLarge
	}
	meter := &progress{total: response.ContentLength, stall: stall, report: report, reportedAt: time.Now()}
	size, err := io.Copy(io.MultiWriter(to, meter), io.LimitReader(response.Body, maxArchiveBytes+1))
	switch {
	case errors.Is(err, io.ErrUnexpectedEOF):
		return fmt.Errorf("the connection was closed after %s", printed.Bytes(size))
	case size > maxArchiveBytes:
		return tooLarge
	}
	return err
}

// withoutAddress removes the address from an error of net/http, which hides only the password in it.
func withoutAddress(err error) error {
	if failure, ok := errors.AsType[*url.Error](err); ok {
		return failure.Err
	}
	return err
}

// progress counts the bytes that arrive, and reports each tenth of them.
type progress struct {
	// total is -1 if the server has not sent it.
	total, received int64
	stall           *time.Timer
	report          func(line string)
	reportedAt      time.Time
}

// Write implements io.Writer.
func (p *progress) Write(data []byte) (int, error) {
	p.stall.Reset(stallTimeout)
	before := p.percent()
	p.received += int64(len(data))

	if p.percent()/10 > before/10 || time.Since(p.reportedAt) >= reportInterval {
		p.report(p.String())
		p.reportedAt = time.Now()
	}
	return len(data), nil
}

func (p *progress) percent() int64 {
	if p.total <= 0 {
		return 0
	}
	return 100 * p.received / p.total
}

func (p *progress) String() string {
	if p.total <= 0 {
		return "  " + printed.Bytes(p.received)
	}
	return fmt.Sprintf("  %3d %% of %s", p.percent(), printed.Bytes(p.total))
}
