/**
 * ID of the shard node on the disk that keeps the content files of a store that began with the filesystem backend.
 * It is outside `distributed/` because processes that only run a database need it too, and load nothing from there.
 */
export const filesNode = 0;
