/**
 * All limits of the protocol. Both sides use the same values; they can change only together with the protocol version.
 */

export const kib = 1024;
export const mib = 1024 * kib;

/** Maximum size of the header of a request or response. */
export const maxHeaderBytes = 64 * kib;
/** Maximum length of a method name. */
export const maxMethodBytes = 255;
/**
 * Maximum payload of a DATA frame on the bulk lane. On other lanes, the limit is `maxSmallDataBytes`, so that no other
 * frame waits long behind a DATA frame.
 */
export const maxDataBytes = 1 * mib;
export const maxSmallDataBytes = 64 * kib;
/** Maximum size of a one-way message (notice). Larger data, such as a snapshot, is sent as the body of a call. */
export const maxNoticeBytes = 16 * mib;
/** Maximum size of an error's code and message together. */
export const maxErrorBytes = 4 * kib;
/** Maximum size of a frame before a lane is authenticated. */
export const maxHandshakeBytes = 512;

/** Maximum number of active requests per lane. Further calls wait on the caller's side. */
export const maxActiveRequests = 1024;
/** Maximum number of calls that wait for a lane on the caller's side. */
export const maxWaitingCalls = 8192;

/** Number of body bytes that may be sent before any credit is granted. */
export const initialWindowBytes = 64 * kib;
/** Number of bytes by which the last frame of a body may exceed its credit, if the receiver has allowed that. */
export const overdraftBytes = 64 * kib;
/**
 * Flow-control window of one body, on the bulk lane and on other lanes: maximum number of bytes that are under way or
 * buffered.
 */
export const bulkWindowBytes = 2 * mib;
export const smallWindowBytes = 512 * kib;
/**
 * Maximum credit beyond the initial windows for all bodies that arrive at one socket, in equal shares. This covers all
 * bodies of a server, or those of all HTTP/3 connections of a process (the library uses one socket for them). Measured:
 * with 2 MiB, a small request waits 4 ms behind eight bulk requests. With 16 MiB, it waits 20 to 100 ms; then packets
 * overflow the socket's buffer (at most 4 MiB on a usual Linux, less if the limit was not raised), and throughput drops
 * by half.
 */
export const receiveBudgetBytes = 2 * mib;
/** The same for a server's bulk lanes that have a TCP connection each. It only bounds memory, and lets eight bodies send whole runs. */
export const bulkBudgetBytes = 16 * mib;

/** Maximum number of bytes read from a body but not sent yet, per request. */
export const readAheadBytes = 1 * mib;
/**
 * Maximum size of the frames other than DATA that wait for a peer that does not read; beyond that, the lane ends. All
 * requests of a lane together stay below it, even with the largest headers, so only a violation of the protocol reaches
 * it.
 */
export const maxQueuedControlBytes = 96 * mib;
/** Maximum total size of the one-way messages (notices) that wait to be sent. */
export const maxQueuedNoticeBytes = 32 * mib;

/** Interval of the heartbeats of a connection, and the time after which an answer is missed and all lanes are asked. */
export const heartbeatMs = 500;
export const answerCheckMs = 250;
/** How long a peer must be silent to count as suspect or down. */
export const suspectAfterMs = 1000;
export const downAfterMs = 5000;
/** How long one lane must be silent, while others aren't, to count as stalled. */
export const stalledAfterMs = 1300;
/** Padding of a heartbeat: more than fits into an Ethernet packet. */
export const heartbeatPaddingBytes = 1500;
/** Time after which a server closes a silent lane. */
export const serverSilenceMs = 10_000;

/** Time limit for the authentication of a lane. */
export const handshakeMs = 5000;
/** Maximum number of unauthenticated lanes on one server. If there are more, the oldest is closed. */
export const maxUnauthenticatedLanes = 256;
/** Maximum number of authenticated lanes on one server, and of those from one peer (a client opens three). */
export const maxLanes = 4096;
export const maxLanesPerPeer = 96;

/** Time limit for a driver to connect. */
export const connectMs = 2000;
/** Time after which `auto` also tries the other driver. */
export const headStartMs = 500;
/** The same while a silent connection is replaced. It is shorter, because calls have waited for a second already. */
export const rescueHeadStartMs = 150;
/**
 * Backoff between attempts to connect: doubles from the first value to the last. Each pause is shortened at random by
 * up to half.
 */
export const connectBackoff = { firstMs: 50, maxMs: 1000 };

/**
 * Backoff between attempts to replace a connection that fell back to a worse driver: doubles from the first value to
 * the last.
 */
export const firstUpgradeMs = 15_000;
export const lastUpgradeMs = 600_000;

/** Shortest time between two checks of deadlines. */
export const sweepMs = 20;
/** How long a closing server waits for handlers that were told to stop, and a closing connection for its peer. */
export const closeGraceMs = 2000;
