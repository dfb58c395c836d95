package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"time"

	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
)

const (
	chunkBytes  = 64 << 10
	chunkHeader = "%x;chunk-signature=%064x\r\n"
)

// signedChunks is a body with the streaming signature. It signs each chunk just before it is sent.
// https://docs.aws.amazon.com/AmazonS3/latest/API/sigv4-streaming.html
type signedChunks struct {
	signer *v4.StreamSigner
	at     time.Time
	rest   []byte
	ready  bytes.Buffer
	ended  bool
}

func (c *signedChunks) Read(into []byte) (int, error) {
	if c.ready.Len() == 0 {
		if c.ended {
			return 0, io.EOF
		}
		chunk := c.rest[:min(chunkBytes, len(c.rest))]
		c.rest, c.ended = c.rest[len(chunk):], len(chunk) == 0
		signature, err := c.signer.GetSignature(context.Background(), nil, chunk, c.at)
		if err != nil {
			return 0, err
		}
		fmt.Fprintf(&c.ready, chunkHeader, len(chunk), signature)
		c.ready.Write(chunk)
		c.ready.WriteString("\r\n")
	}
	return c.ready.Read(into)
}

// signedLength returns the length of a body of this size with the headers of its chunks. The last chunk is empty.
func signedLength(size int) int64 {
	chunk := min(chunkBytes, size)
	length := int64(len(fmt.Sprintf(chunkHeader, chunk, 0)) + chunk + len("\r\n"))
	if size == 0 {
		return length
	}
	return length + signedLength(size-chunk)
}
