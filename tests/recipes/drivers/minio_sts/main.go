// This module pins minio-go for the program in docs/use/temporary.md. Building it fills Go's caches, so that the
// recipe needs no network.
package main

import (
	_ "github.com/minio/minio-go/v7"
)

func main() {}
