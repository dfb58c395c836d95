package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
)

const (
	s3Bucket = "/bench"
	// Maximum number of keys on a page of a listing.
	s3PageKeys = 1000
	// A server that is starting or overloaded answers 503, and clients try again.
	s3RetryDelay    = 100 * time.Millisecond
	s3RetryDeadline = time.Minute
	unsignedPayload = "UNSIGNED-PAYLOAD"
	chunkedPayload  = "STREAMING-AWS4-HMAC-SHA256-PAYLOAD"
	emptyPayload    = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
)

// s3 calls an S3 server through all its gateways and checks the status and the size of each answer. It signs as minio-go
// does by default: an upload has no checksum, and is unsigned over TLS and signed in chunks over plain HTTP.
func s3(load Load) Call {
	// No store or disk must gain from compression.
	rand.Read(load.value)
	client := &http.Client{Timeout: s3RetryDeadline, Transport: &http.Transport{
		TLSClientConfig:     load.tls,
		MaxIdleConnsPerHost: load.clients,
		DisableCompression:  true,
	}}
	gateways := strings.Split(load.endpoint, ",")
	return func(c int, key string) error {
		gateway := gateways[c%len(gateways)]
		for began := time.Now(); ; time.Sleep(s3RetryDelay) {
			request, err := s3Request(load, gateway, key)
			if err != nil {
				return err
			}
			response, err := client.Do(request)
			if err != nil {
				return err
			}
			isBusy := response.StatusCode == http.StatusServiceUnavailable
			if isBusy && time.Since(began) < s3RetryDeadline {
				response.Body.Close()
				continue
			}
			return checkS3(load, response)
		}
	}
}

func s3Request(load Load, gateway, key string) (*http.Request, error) {
	url := gateway + s3Bucket
	var method string
	var body []byte
	switch load.operation {
	case "create":
		method = http.MethodPut
	case "put":
		method, url, body = http.MethodPut, url+"/"+*prefix+key, load.value
	case "get":
		method, url = http.MethodGet, url+"/"+*prefix+key
	case "head":
		method, url = http.MethodHead, url+"/"+*prefix+key
	case "list":
		method, url = http.MethodGet, url+"?list-type=2&prefix="+*prefix
	default:
		return nil, fmt.Errorf("no operation %q", load.operation)
	}
	request, err := http.NewRequest(method, url, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	payload := emptyPayload
	if load.operation == "put" {
		payload = unsignedPayload
		request.Header.Set("Content-Type", "application/octet-stream")
		if request.URL.Scheme == "http" {
			payload = chunkedPayload
			request.Header.Set("Content-Encoding", "aws-chunked")
			request.Header.Set("x-amz-decoded-content-length", strconv.Itoa(len(body)))
			request.ContentLength = signedLength(len(body))
		}
	}
	request.Header.Set("x-amz-content-sha256", payload)
	credentials := aws.Credentials{AccessKeyID: *accessKey, SecretAccessKey: *secretKey}
	now := time.Now()
	err = s3Signer.SignHTTP(context.Background(), credentials, request, payload, "s3", *region, now)
	if err != nil || payload != chunkedPayload {
		return request, err
	}
	seed, err := v4.GetSignedRequestSignature(request)
	chunks := &signedChunks{signer: v4.NewStreamSigner(credentials, "s3", *region, seed), at: now, rest: body}
	request.Body, request.GetBody = io.NopCloser(chunks), nil
	return request, err
}

var s3Signer = v4.NewSigner(func(options *v4.SignerOptions) { options.DisableURIPathEscaping = true })

func checkS3(load Load, response *http.Response) error {
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(response.Body)
		return fmt.Errorf("%s: %s %s", load.operation, response.Status, text)
	}
	if load.operation == "list" {
		page, err := io.ReadAll(response.Body)
		if err != nil {
			return err
		}
		return expect("keys on a page", int64(bytes.Count(page, []byte("<Key>"))), int64(min(load.keys, s3PageKeys)))
	}
	size, err := io.Copy(io.Discard, response.Body)
	if err != nil {
		return err
	}
	switch load.operation {
	case "get":
		return expect("bytes of an object", size, int64(len(load.value)))
	case "head":
		return expect("Content-Length", response.ContentLength, int64(len(load.value)))
	}
	return nil
}

func expect(what string, actual, expected int64) error {
	if actual == expected {
		return nil
	}
	return fmt.Errorf("%s: %d instead of %d", what, actual, expected)
}
