// This module pins minio-go for the programs in docs/reference/iam.md. Building it fills Go's caches, so that the
// recipe needs no network.
package main

import (
	_ "github.com/minio/minio-go/v7"
)

func main() {}
