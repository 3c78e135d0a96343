package objectstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/coffer-network/coffer/internal/redact"
)

const (
	// maxAttempts is low, so that a caller learns why a request fails before its own deadline.
	maxAttempts = 3

	// maxRepeats ends a listing in which the server goes in circles. Any other listing has no limit.
	maxRepeats = 16
)

type bucket struct {
	at        address
	client    *minio.Client
	secrets   redact.Secrets
	transport transport
}

func openBucket(location, credentialsFile string) (Store, error) {
	at, err := parseAddress(location)
	if err != nil {
		return nil, err
	}
	l, err := readLogin(credentialsFile)
	if err != nil {
		return nil, err
	}
	network, err := minio.DefaultTransport(at.secure)
	if err != nil {
		return nil, err
	}
	b := &bucket{at: at, transport: transport{next: network, queryTimeout: queryTimeout}}
	b.secrets.AddLogin(l.keyID, l.secretKey)
	b.secrets.AddLogin("", l.sessionToken)
	b.client, err = minio.New(at.host, &minio.Options{
		Creds:      credentials.NewStaticV4(l.keyID, l.secretKey, l.sessionToken),
		Secure:     at.secure,
		Region:     l.region,
		MaxRetries: maxAttempts,
		Transport:  &b.transport,
	})
	if err != nil {
		return nil, b.explain(context.Background(), err)
	}
	return b, nil
}

// explain redacts an error and does not wrap it, because the server may have echoed credentials.
func (b *bucket) explain(ctx context.Context, err error) error {
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return fmt.Errorf("waiting for the bucket %s at %s: %w", b.at.bucket, b.at.host, ctx.Err())
	}
	if code := minio.ToErrorResponse(err).Code; code != "" {
		err = fmt.Errorf("%s: %w", code, err)
	}
	return fmt.Errorf("bucket %s at %s: %s", b.at.bucket, b.at.host, b.secrets.Hide(err).Error())
}

func (b *bucket) Put(ctx context.Context, name string, r io.Reader, size int64) (failure error) {
	defer bounded.Contain(&failure)
	if err := checkPut(name, size); err != nil {
		return err
	}
	// With a checksum, the client buffers each part of up to 16 MiB, and can therefore retry it.
	options := minio.PutObjectOptions{SendContentMd5: true}
	stored, err := b.client.PutObject(ctx, b.at.bucket, b.at.prefix+name, &exactReader{R: r, N: size}, size, options)
	if err == nil && stored.ETag == "" {
		err = errors.New("the server did not confirm the upload: check that this is the address of its S3 API")
	}
	return b.explain(ctx, err)
}

// exactReader fails if its source ends early, where the client would store a truncated object.
type exactReader io.LimitedReader

func (r *exactReader) Read(p []byte) (int, error) {
	n, err := (*io.LimitedReader)(r).Read(p)
	if err != nil && r.N > 0 {
		return n, fmt.Errorf("the last %d bytes of the object are missing: %s", r.N, err.Error())
	}
	return n, err
}

func (b *bucket) Get(ctx context.Context, name string) (_ io.ReadCloser, failure error) {
	defer bounded.Contain(&failure)
	if err := checkName(name); err != nil {
		return nil, err
	}
	body, _, _, err := minio.Core{Client: b.client}.GetObject(ctx, b.at.bucket, b.at.prefix+name, minio.GetObjectOptions{})
	if isMissingObject(err) {
		return nil, fmt.Errorf("%s in the bucket %s: %w", name, b.at.bucket, fs.ErrNotExist)
	}
	if err != nil {
		return nil, b.explain(ctx, err)
	}
	return download{body, func(err error) error { return b.explain(ctx, err) }}, nil
}

// isMissingObject excludes a proxy's plain 404, for which the client also reports NoSuchKey.
func isMissingObject(err error) bool {
	response := minio.ToErrorResponse(err)
	return response.Code == minio.NoSuchKey && response.XMLName.Local != ""
}

// download redacts the errors of a response body, which can quote a malformed trailer.
type download struct {
	io.ReadCloser
	explain func(error) error
}

func (d download) Read(p []byte) (int, error) {
	n, err := d.ReadCloser.Read(p)
	if errors.Is(err, io.EOF) {
		return n, err
	}
	return n, d.explain(err)
}

func (b *bucket) List(ctx context.Context, visit func(name string) error) (failure error) {
	defer bounded.Contain(&failure)
	var sample string // It is replaced ever more rarely, so it recurs in a cycle of any length.
	listed, repeats := 0, 0
	for object := range b.client.ListObjectsIter(ctx, b.at.bucket, minio.ListObjectsOptions{Prefix: b.at.prefix}) {
		if object.Err != nil {
			return b.explain(ctx, object.Err)
		}
		if listed++; object.Key == sample {
			repeats++
		} else if listed&(listed-1) == 0 {
			sample = object.Key
		}
		if repeats > maxRepeats {
			return b.explain(ctx, errors.New("the server keeps repeating its listing"))
		}
		if name, ok := strings.CutPrefix(object.Key, b.at.prefix); ok && validName.MatchString(name) {
			if err := visit(name); err != nil {
				return err
			}
		}
	}
	return b.explain(ctx, ctx.Err()) // The client ends a cancelled listing without an error.
}

func (b *bucket) Delete(ctx context.Context, name string) (failure error) {
	defer bounded.Contain(&failure)
	if err := checkName(name); err != nil {
		return err
	}
	err := b.client.RemoveObject(ctx, b.at.bucket, b.at.prefix+name, minio.RemoveObjectOptions{})
	if isMissingObject(err) {
		return nil
	}
	return b.explain(ctx, err)
}

func (b *bucket) Versioned() bool { return b.transport.sawDeleteMarker.Load() }
