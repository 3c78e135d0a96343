package objectstore

import (
	"errors"
	"net/url"
	"path"
	"strings"

	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/coffer-network/coffer/node/loopback"
)

// address locates objects in a bucket. The prefix is empty or ends with a slash.
type address struct {
	host, bucket, prefix string
	secure               bool
}

func parseAddress(location string) (address, error) {
	u, err := url.Parse(location)
	switch {
	case strings.HasPrefix(strings.ToLower(location), "s3:"):
		return address{}, errors.New("an s3:// address does not name the server: write https://HOST/BUCKET/PREFIX, such as https://s3.eu-west-1.amazonaws.com/BUCKET/PREFIX")
	case strings.Contains(location, "://") && strings.ContainsAny(location, "@?#"):
		return address{}, errors.New("the address of a bucket must not contain credentials, a query or a fragment: put the keys and the region into the credentials file")
	case err != nil || u.Hostname() == "" || u.Scheme != "https" && u.Scheme != "http":
		return address{}, errors.New("the location must be an absolute directory or https://HOST/BUCKET/PREFIX")
	case u.Scheme == "http" && !loopback.Is(u.Hostname()):
		return address{}, errors.New("plain http is allowed only on loopback: use https")
	case strings.HasSuffix(u.Hostname(), ".amazonaws.com") && strings.Contains(u.Hostname(), ".s3.") && !strings.Contains(u.Hostname(), ".vpce."):
		return address{}, errors.New("the bucket's name belongs in the path and not in the host: write https://s3.REGION.amazonaws.com/BUCKET/PREFIX")
	}
	bucket, prefix, _ := strings.Cut(path.Clean("/" + u.Path)[1:]+"/", "/")
	if s3utils.CheckValidBucketName(bucket) != nil {
		return address{}, errors.New("the address has no valid bucket name: write https://HOST/BUCKET/PREFIX")
	}
	return address{host: u.Host, bucket: bucket, prefix: prefix, secure: u.Scheme == "https"}, nil
}
