// Serves disk images through FUSE, and answers as slowly as hard disks of 7,200 rpm do.
//
// usage: model MOUNTPOINT IMAGE...
//
// The images appear as MOUNTPOINT/0, MOUNTPOINT/1 and so on, for loop devices. These rules hold for each disk:
//   - It transfers 200 MB/s.
//   - A read that isn't just ahead of the head costs 8 ms more. What the last 64 reads fetched (up to 32 MiB) is free.
//   - Writes go to a cache of 64 MiB. A flush sorts them, and takes 4 ms for each separate extent.
//
// Each line on stdin is answered with one line of JSON, which has the counters of each disk. The lines "slow" and "fast"
// also turn the waiting on and off. The program ends when MOUNTPOINT is unmounted.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <pthread.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#define BYTES_PER_SECOND 200e6
#define SEEK_SECONDS 8e-3
#define SORTED_SEEK_SECONDS 4e-3
#define WRITE_CACHE_BYTES (64 << 20)
#define WRITE_CACHE_EXTENTS 4096
#define READ_CACHE_EXTENTS 64
#define READ_CACHE_EXTENT_BYTES (512 << 10)

#define MAX_TRANSFER_BYTES (1 << 20)
#define PAGE_BYTES 4096
#define THREADS_PER_DISK 3
#define FIRST_DISK_NODE (FUSE_ROOT_ID + 1)
#define VALID_SECONDS 9999

typedef struct {
  off_t start, end;
} Extent;

typedef struct {
  int image;
  off_t size;
  off_t head;
  // Time at which the disk has done all the work that it has accepted.
  double free_at;
  Extent dirty[WRITE_CACHE_EXTENTS];
  size_t dirty_count, dirty_bytes;
  Extent recent[READ_CACHE_EXTENTS];
  size_t recent_count;
  double busy_seconds;
  long seeks, extents, flushes, reads, writes, bytes_read, bytes_written;
} Disk;

static Disk *disks;
static int disk_count;
static int fuse;
static bool is_slow;
// Guards `is_slow` and the state of all disks. Nobody holds it while waiting.
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

static void fail(const char *what) {
  perror(what);
  exit(1);
}

static double now(void) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  return time.tv_sec + time.tv_nsec / 1e9;
}

static void sleep_until(double at) {
  if (at <= now()) return;
  struct timespec time = {.tv_sec = at, .tv_nsec = (at - (long)at) * 1e9};
  clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &time, NULL);
}

// Queues work behind what the disk has accepted, and returns the time at which it is done.
static double occupy(Disk *disk, double seconds) {
  double time = now();
  disk->busy_seconds += seconds;
  disk->free_at = is_slow ? (disk->free_at > time ? disk->free_at : time) + seconds : time;
  return disk->free_at;
}

// Returns the time that the head needs to reach a place. It passes over a short gap instead of seeking.
static double move_seconds(const Disk *disk, off_t to, double seek_seconds) {
  double gap_seconds = (to - disk->head) / BYTES_PER_SECOND;
  return gap_seconds >= 0 && gap_seconds < seek_seconds ? gap_seconds : seek_seconds;
}

static int by_start(const void *left, const void *right) {
  off_t a = ((const Extent *)left)->start, b = ((const Extent *)right)->start;
  return (a > b) - (a < b);
}

// Empties the write cache, and returns the time at which that is done. The writes have already paid for their bytes.
static double write_back(Disk *disk) {
  qsort(disk->dirty, disk->dirty_count, sizeof(Extent), by_start);
  double seconds = 0;
  for (size_t i = 0; i < disk->dirty_count; i++) {
    Extent extent = disk->dirty[i];
    double cost = 0;
    if (i == 0) cost = SORTED_SEEK_SECONDS;
    else if (extent.start > disk->head) cost = move_seconds(disk, extent.start, SORTED_SEEK_SECONDS);
    seconds += cost;
    if (cost == SORTED_SEEK_SECONDS) disk->extents++;
    if (i == 0 || extent.end > disk->head) disk->head = extent.end;
  }
  disk->dirty_count = disk->dirty_bytes = 0;
  return occupy(disk, seconds);
}

// Accounts for a read, and returns the time at which it may be answered.
static double model_read(Disk *disk, off_t start, off_t end) {
  disk->reads++;
  disk->bytes_read += end - start;
  for (int i = 0; i < READ_CACHE_EXTENTS; i++)
    if (start >= disk->recent[i].start && start < disk->recent[i].end) start = disk->recent[i].end;
  if (start >= end) return 0;

  double cost = move_seconds(disk, start, SEEK_SECONDS);
  bool is_seek = cost == SEEK_SECONDS;
  if (is_seek) disk->seeks++;
  // The cache also gets the gap that the head has passed over.
  off_t cached_from = is_seek ? start : disk->head;
  if (end - cached_from > READ_CACHE_EXTENT_BYTES) cached_from = end - READ_CACHE_EXTENT_BYTES;
  disk->recent[disk->recent_count++ % READ_CACHE_EXTENTS] = (Extent){cached_from, end};
  disk->head = end;
  return occupy(disk, cost + (end - start) / BYTES_PER_SECOND);
}

// Accounts for a write, and returns the time at which it may be answered, which is when the cache has room for it.
static double model_write(Disk *disk, off_t start, off_t end) {
  disk->writes++;
  disk->bytes_written += end - start;
  disk->dirty[disk->dirty_count++] = (Extent){start, end};
  disk->dirty_bytes += end - start;
  double done = occupy(disk, (end - start) / BYTES_PER_SECOND);
  if (disk->dirty_count == WRITE_CACHE_EXTENTS || disk->dirty_bytes > WRITE_CACHE_BYTES / 2) done = write_back(disk);
  return done - WRITE_CACHE_BYTES / BYTES_PER_SECOND;
}

static void reply(const struct fuse_in_header *request, int error, const void *body, size_t length) {
  struct fuse_out_header header = {.len = sizeof header + length, .error = -error, .unique = request->unique};
  struct iovec parts[] = {{&header, sizeof header}, {(void *)body, length}};
  // The kernel refuses the answer to a request that was interrupted or unmounted meanwhile.
  if (writev(fuse, parts, 2) < 0 && errno != ENOENT && errno != ENODEV) fail("answer to FUSE");
}

static Disk *disk_of(uint64_t node) {
  return &disks[node - FIRST_DISK_NODE];
}

static struct fuse_attr attributes(uint64_t node) {
  bool is_root = node == FUSE_ROOT_ID;
  return (struct fuse_attr){
      .ino = node,
      .nlink = 1,
      .blksize = PAGE_BYTES,
      .mode = is_root ? S_IFDIR | 0700 : S_IFREG | 0600,
      .size = is_root ? 0 : disk_of(node)->size,
  };
}

static void answer_lookup(const struct fuse_in_header *request, const char *name) {
  int index = atoi(name);
  if (index < 0 || index >= disk_count) {
    reply(request, ENOENT, NULL, 0);
    return;
  }
  struct fuse_entry_out entry = {
      .nodeid = FIRST_DISK_NODE + index,
      .entry_valid = VALID_SECONDS,
      .attr_valid = VALID_SECONDS,
      .attr = attributes(FIRST_DISK_NODE + index),
  };
  reply(request, 0, &entry, sizeof entry);
}

static void answer_read(const struct fuse_in_header *request, const struct fuse_read_in *range, char *buffer) {
  Disk *disk = disk_of(request->nodeid);
  pthread_mutex_lock(&lock);
  double done = model_read(disk, range->offset, range->offset + range->size);
  pthread_mutex_unlock(&lock);
  ssize_t length = pread(disk->image, buffer, range->size, range->offset);
  if (length < 0) fail("read from an image");
  sleep_until(done);
  reply(request, 0, buffer, length);
}

static void answer_write(const struct fuse_in_header *request, const struct fuse_write_in *range) {
  Disk *disk = disk_of(request->nodeid);
  if (pwrite(disk->image, range + 1, range->size, range->offset) != (ssize_t)range->size) fail("write to an image");
  pthread_mutex_lock(&lock);
  double done = model_write(disk, range->offset, range->offset + range->size);
  pthread_mutex_unlock(&lock);
  sleep_until(done);
  struct fuse_write_out written = {.size = range->size};
  reply(request, 0, &written, sizeof written);
}

static void answer_flush(const struct fuse_in_header *request) {
  Disk *disk = disk_of(request->nodeid);
  pthread_mutex_lock(&lock);
  disk->flushes++;
  double done = write_back(disk);
  pthread_mutex_unlock(&lock);
  sleep_until(done);
  reply(request, 0, NULL, 0);
}

static void answer(const struct fuse_in_header *request, char *buffer) {
  const void *body = request + 1;
  switch (request->opcode) {
  case FUSE_INIT: {
    struct fuse_init_out init = {
        .major = 7,
        .minor = 31,
        .flags = FUSE_BIG_WRITES | FUSE_MAX_PAGES,
        .max_write = MAX_TRANSFER_BYTES,
        .max_pages = MAX_TRANSFER_BYTES / PAGE_BYTES,
    };
    reply(request, 0, &init, sizeof init);
    break;
  }
  case FUSE_LOOKUP:
    answer_lookup(request, body);
    break;
  case FUSE_GETATTR:
  case FUSE_SETATTR: {
    struct fuse_attr_out found = {.attr_valid = VALID_SECONDS, .attr = attributes(request->nodeid)};
    reply(request, 0, &found, sizeof found);
    break;
  }
  case FUSE_OPEN: {
    // A page cache between the loop device and the model would hide reads.
    struct fuse_open_out opened = {.open_flags = FOPEN_DIRECT_IO};
    reply(request, 0, &opened, sizeof opened);
    break;
  }
  case FUSE_STATFS: {
    struct fuse_statfs_out space = {.st = {.bsize = PAGE_BYTES, .frsize = PAGE_BYTES, .namelen = 255}};
    reply(request, 0, &space, sizeof space);
    break;
  }
  case FUSE_READ:
    answer_read(request, body, buffer);
    break;
  case FUSE_WRITE:
    answer_write(request, body);
    break;
  case FUSE_FSYNC:
    answer_flush(request);
    break;
  case FUSE_FLUSH:
  case FUSE_RELEASE:
  case FUSE_DESTROY:
    reply(request, 0, NULL, 0);
    break;
  case FUSE_FORGET:
  case FUSE_BATCH_FORGET:
  case FUSE_INTERRUPT:
    // The protocol has no answer to these.
    break;
  default:
    reply(request, ENOSYS, NULL, 0);
  }
}

static void *serve(void *unused) {
  size_t size = MAX_TRANSFER_BYTES + 2 * PAGE_BYTES;
  char *request = malloc(size), *buffer = malloc(size);
  if (request == NULL || buffer == NULL) fail("malloc");
  for (;;) {
    if (read(fuse, request, size) >= 0) answer((const struct fuse_in_header *)request, buffer);
    else if (errno == ENODEV) _exit(0);
  }
  return unused;
}

static void print_counters(void) {
  for (int i = 0; i < disk_count; i++) {
    const Disk *disk = &disks[i];
    printf("%c{\"busySeconds\":%f,\"seeks\":%ld,\"extents\":%ld,\"flushes\":%ld,", i == 0 ? '[' : ',',
           disk->busy_seconds, disk->seeks, disk->extents, disk->flushes);
    printf("\"reads\":%ld,\"writes\":%ld,\"bytesRead\":%ld,\"bytesWritten\":%ld}", disk->reads, disk->writes,
           disk->bytes_read, disk->bytes_written);
  }
  puts("]");
  fflush(stdout);
}

int main(int argc, char **argv) {
  if (argc < 3) {
    fputs("usage: model MOUNTPOINT IMAGE...\n", stderr);
    return 2;
  }
  disk_count = argc - 2;
  disks = calloc(disk_count, sizeof(Disk));
  if (disks == NULL) fail("calloc");
  for (int i = 0; i < disk_count; i++) {
    disks[i].image = open(argv[i + 2], O_RDWR);
    if (disks[i].image < 0) fail(argv[i + 2]);
    disks[i].size = lseek(disks[i].image, 0, SEEK_END);
  }

  fuse = open("/dev/fuse", O_RDWR);
  if (fuse < 0) fail("/dev/fuse");
  char line[128];
  snprintf(line, sizeof line, "fd=%d,rootmode=40000,user_id=0,group_id=0", fuse);
  if (mount("disks", argv[1], "fuse", 0, line) != 0) fail("mount");
  for (int i = 0; i < THREADS_PER_DISK * disk_count; i++) {
    pthread_t thread;
    errno = pthread_create(&thread, NULL, serve, NULL);
    if (errno != 0) fail("pthread_create");
  }

  // The file systems need their disks until they are unmounted, even if the benchmark has died.
  signal(SIGPIPE, SIG_IGN);
  while (fgets(line, sizeof line, stdin) != NULL) {
    pthread_mutex_lock(&lock);
    if (strcmp(line, "slow\n") == 0) is_slow = true;
    if (strcmp(line, "fast\n") == 0) is_slow = false;
    print_counters();
    pthread_mutex_unlock(&lock);
  }
  pthread_mutex_lock(&lock);
  is_slow = false;
  pthread_mutex_unlock(&lock);
  for (;;) pause();
}
