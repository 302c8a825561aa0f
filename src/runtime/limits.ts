/**
 * The budgets for memory, time and file descriptors, and the delays that several files share. Each name gives its unit.
 *
 * Modules that may not import `runtime` keep their own `limits.ts`. If a limit is the default of a Kafka
 * config, its comment names that config.
 */
const KiB = 1024
const MiB = 1024 * KiB

export const limits = {
  /** Size of a properties file, or of a file that a config provider reads. */
  configFileBytesMax: 4 * 1024 * 1024,
  /** Nodes that `sluice start --nodes` runs on one machine. */
  localNodesMax: 9,
  /** Brokers that `sluice start --brokers` runs on one host, and what `auto` allows for each. */
  hostBrokersMax: 32,
  autoBrokerCpus: 2,
  autoBrokerMemoryBytes: 1024 * MiB,
  /** Failed starts of such a broker in a row. */
  brokerFailedStartsMax: 5,
  /** `watchdog.timeout.ms` where Sluice also arranges the restart of a node that has peers. */
  supervisedWatchdogMs: 10_000,
  /** The smallest memory limit of a container in which a node or a service starts. */
  nodeMemoryBytesMin: 256 * MiB,
  serviceMemoryBytesMin: 128 * MiB,
  /** The largest share of a container's memory for requests and responses, and again for requests that are still arriving. */
  memoryForRequestsShare: 1 / 8,
  /** The same for each cache, such as the cleaner's offset map. */
  memoryForCacheShare: 1 / 16,
  /** Size of one request (`socket.request.max.bytes`). */
  frameSizeBytesMax: 100 * MiB,
  /** Requests in flight per connection. Above this the broker stops reading from it. */
  inFlightRequestsPerConnectionMax: 1_000,
  /** Unsent response bytes per connection. Above this the broker stops reading from it. */
  unsentBytesPerConnectionPause: 4 * MiB,
  /** Client connections, unless `max.connections` is set. */
  connectionsMax: 10_000,
  /**
   * Share of the file descriptors for connections. Node.js does not report an accept that fails for lack of
   * descriptors.
   */
  descriptorsForConnectionsShare: 0.5,
  /** Share for open segment files. Directory syncs and small files use the remainder. */
  descriptorsForSegmentsShare: 0.4,
  /** Share for deleted files whose space is being freed. */
  descriptorsForRemovedFilesShare: 0.05,
  /** Open segment files, if the descriptor limit allows that many. */
  openSegmentFilesMax: 4_096,
  /** Of those files, the share that journals may keep open. Further logs sync their own segments. */
  keptOpenFilesShareMax: 0.75,
  /** A connection to a secured listener is closed if it has not authenticated within this time. */
  authenticationMs: 30_000,
  /** Connections per listener that are still authenticating. */
  unauthenticatedConnectionsMax: 1_024,
  /** PLAIN logins of a node that wait for their password to be hashed, and the largest message of such a login. */
  passwordChecksWaitingMax: 1_024,
  passwordCheckBytesMax: 8_192,
  /** Memory for requests and responses across all connections. Above this the broker stops reading. */
  requestMemoryBytesMax: 64 * MiB,
  /** One connection may reserve this fraction of the free request memory, so that a few cannot exhaust it. */
  memoryShareDivisor: 16,
  /** The smallest reservation, however little memory is free. */
  memoryShareBytesMin: 64 * KiB,
  /** The part of that memory for batches that exceed their fetch's share or limit. One further batch may exceed it. */
  oversizedBatchesBytesMax: 40 * MiB,
  /** A connection yields to the others after this time and at least this many requests. */
  requestSliceMs: 2,
  requestsPerSliceMin: 16,
  /** After a request with more array elements, no other such request starts for this long. */
  longRequestElements: 20_000,
  longRequestPauseMs: 10,
  /** Entries of a long list that a handler gets at once. */
  entriesPerSliceMax: 5_000,
  /** Lines per second of one rate-limited warning. */
  warningsPerSecondMax: 5,
  /** Buffer size of one socket read. */
  readWindowBytes: 256 * KiB,
  /** Initial size of a connection's receive slab. */
  receiveSlabBytes: 64 * KiB,
  /** How much a client allocates for a response before its bytes have arrived. */
  responseBytesTrustedMax: 16 * MiB,
  /** Largest slab that a connection reuses. A larger one serves a single request. */
  receiveSlabBytesMax: 4 * MiB,
  /** Total size of the larger requests that are still arriving. The next one waits until memory is free. */
  arrivingRequestsBytesMax: 512 * MiB,
  /** Requests per connection that are queued behind one that must complete first. */
  waitingRequestsPerConnectionMax: 100,
  /** Free slabs kept for reuse. */
  slabPoolBytesMax: 16 * MiB,
  /** Delayed requests (Fetch, Produce, JoinGroup). */
  parkedRequestsMax: 100_000,
  /** Cached fetch sessions (`max.incremental.fetch.session.cache.slots`). */
  fetchSessionsMax: 1_000,
  /** Size of one Fetch response (`fetch.max.bytes`). */
  fetchResponseBytesMax: 55 * MiB,
  /** Log writes up to this size run on the event loop, unless the disk is slow. A thread would cost more than it saves. */
  syncWriteBytesMax: 256 * KiB,
  /** The mark lasts this many times as long as the write, so stalls take at most that share of the time. */
  slowDiskHoldFactor: 200,
  slowDiskHoldMsMax: 600_000,
  /** Interval at which a node measures the free space and the pending operations of its disks. */
  volumeTickMs: 250,
  /** Free space that producers leave on a disk, unless `disk.reserve.bytes` is set, and its largest share of a small disk. */
  diskReserveBytes: 128 * MiB,
  diskReserveShareMax: 0.1,
  /** The file that holds further space for when another program fills the disk. It is smaller on a small disk. */
  reserveFileBytes: 16 * MiB,
  /** Size of one write to that file, and what a failed operation frees beyond its own size. */
  reserveChunkBytes: 256 * KiB,
  reserveStepBytes: 64 * KiB,
  /** Empty files that a log directory keeps, to free their inodes when there are no others. */
  reserveInodes: 32,
  /** A write to a segment up to this size may be transaction markers, which a full disk still takes. */
  markerAppendBytesMax: KiB,
  /** Segments roll early on a disk that would hold fewer than this, but not below the given size. */
  segmentsPerDiskMin: 32,
  /** With less free space than this above the reserve, uploaded segments are dropped before their local retention ends. */
  tightDiskShare: 0.25,
  tightDiskBytesMax: 8192 * MiB,
  smallDiskSegmentBytesMin: MiB,
  /** What followers may queue for a stalled disk, across its logs. */
  stalledAppendBytesMax: 32 * MiB,
  directoryAssignmentsPerRequestMax: 2_000,
  /** Consecutive checks that must find the metadata stale before a broker sends its clients away. */
  staleMetadataChecksMin: 3,
  /** Largest single read from a log. */
  readChunkBytes: 1024 * KiB,
  /** A smaller range of a log costs less to copy than to send with `sendfile`. */
  regionBytesMin: 128 * KiB,
  /** `sendfile` needs one read for each batch header, which costs more than copying smaller batches. */
  regionBatchBytesMin: 8 * KiB,
  /** Free read buffers kept for reuse. */
  readPoolBytesMax: 32 * MiB,
  /** Count and memory of the latest appends that are cached for tailing readers. */
  recentAppendsMax: 128,
  recentAppendsBytesMax: 8 * MiB,
  /** A cached append is copied if it would pin a buffer this many times its size. */
  recentAppendMemoryFactorMax: 8,
  /** Largest append that the cache copies. For a larger one, reading the file costs less than the copy's garbage. */
  recentAppendCopyBytesMax: 8 * KiB,
  /** Reads this close to the log end are assumed to hit the page cache, and run on the event loop. */
  warmTailBytes: 32 * MiB,
  /** An older read of this size checks the page cache, and runs on the event loop if it hits. A run of them takes about 2 ms. */
  cachedReadBytesMin: 256 * KiB,
  cachedReadRunBytesMax: 8 * MiB,
  /** Size of one log write. Further appends go into the next. */
  writeBytesMax: 8 * MiB,
  /** Bytes per log that wait for a slow disk. Further appends are rejected. */
  pendingAppendBytesPerLogMax: 128 * MiB,
  /** Size of the cleaner's reads and writes. */
  compactionChunkBytes: 256 * KiB,
  /** What a check of a segment reads, and verifies in one turn. */
  verificationChunkBytes: 256 * KiB,
  /** A larger length may be corrupt, so it gets memory only if another batch follows there. */
  plausibleBatchBytesMax: 16 * MiB,
  /** What a repair takes from one replica at a time. */
  repairBytesMax: 32 * MiB,
  /** The shortest back-off of a repair, and the repairs that run at once. */
  repairRetryMsMin: 100,
  concurrentRepairsMax: 2,
  /** Memory for the cleaner's offset map: the default, and the most that a config can give it. */
  compactionMapBytes: 128 * MiB,
  compactionMapBytesMax: 2048 * MiB,
  /** The cleaner writes and frees its spill file in steps of this size. */
  spillStepBytes: 2 * MiB,
  /** Compaction and retention yield to the event loop after this time. */
  maintenanceSliceMs: 5,
  /** Records and bytes per batch of a metadata snapshot. */
  snapshotBatchRecordsMax: 1_024,
  snapshotBatchBytesMax: 256 * KiB,
  /** Logs that are opened, checkpointed or closed concurrently. */
  concurrentLogOperationsMax: 32,
  /** Segments of one log whose indexes are synced concurrently. */
  indexSyncsPerLogMax: 4,
  /** The heap's share for producer state, and the size of a producer's entry in one log with all its recent batches. */
  heapForProducersShare: 1 / 2,
  producerEntryBytes: 512,
  /** The bound of those entries where the heap is not the node's own. */
  producerEntriesDefault: 1_000_000,
  /** The records of new producers that wait for their turn. They hold request memory, which all clients share. */
  waitingProducerBytesMax: 8 * MiB,
  /** Producers of one log that expire between two yields to the event loop. */
  producerExpiriesPerStepMax: 20_000,
  /** Producer state changes that a truncation can undo without replaying the log. */
  producerChangesPerLogMax: 500,
  /**
   * After this many appended bytes the next checkpoint writes a producer snapshot. It bounds the replay at
   * startup.
   */
  bytesBetweenProducerSnapshotsMax: 64 * MiB,
  /** Records that one client request may make a coordinator write. It allows 335 bytes for each of 100,000 offsets. */
  coordinatorRequestBytesMax: 32 * MiB,
  /** Back-off of a coordinator that waits for its partition to accept writes. */
  coordinatorWriteRetryMs: 100,
  /** Longest back-off between attempts to write a marker or to verify a partition. */
  transactionRetryBackoffMsMax: 250,
  /** Connections to one broker for markers, and again for verifications. */
  transactionConnectionsPerBrokerMax: 8,
  /** Transactions in one request to another broker. */
  transactionItemsPerRequestMax: 1_000,
  /** Their topics and partitions together, unless one transaction has more. It is below the request's budget. */
  transactionElementsPerRequestMax: 20_000,
  transactionConnectTimeoutMs: 3_000,
  /** Above the time for which a coordinator parks a request and then waits for its record. */
  transactionResponseTimeoutMs: 10_000,
  /** Time between warnings that clients need transactions while they are disabled. */
  disabledFeatureWarningIntervalMs: 60_000,
  /** Back-off for a checkpoint that a truncation is waiting for, after a full disk. */
  checkpointRetryMs: 500,
  /** Restarts for a corrupt metadata log, without a successful start in between. */
  metadataRepairsPerStartMax: 5,
  /** Back-off of a sync that failed for lack of file descriptors. */
  syncRetryMs: 100,
  /** Concurrent syncs per log directory. It is below the size of the thread pool. */
  syncsPerDirectoryMax: 8,
  /** Leader epoch checkpoints that are written at once. A log's first write in an epoch waits for its checkpoint. */
  epochWritesPerDirectoryMax: 8,
  /** Index rebuilds that run in the background of a log directory. Each takes a time slice in every turn. */
  indexRebuildsPerDirectoryMax: 2,
  /** A log with more unsynced bytes than this bypasses the journal, because writing them twice costs more than a sync. */
  journalAppendBytesMax: 32 * KiB,
  journalFrameBytesMax: 1 * MiB,
  /** A new journal is filled in writes of this size. Linux would cache a larger write as one unit, and scan all of it at each sync. */
  journalFillBytes: 16 * KiB,
  /** The smallest journal, and the largest share of a disk's spare space that one may take. */
  journalBytesMin: 32 * KiB,
  journalSpareShareMax: 1 / 8,
  /** Writing this much of a new journal costs about as much as one small sync. */
  journalBytesPerSmallSync: 256 * KiB,
  /** A checkpoint's concurrent syncs. The journal's own syncs queue behind them in the device. */
  journalCheckpointSyncsMax: 2,
  /** Metadata log entries per append request. A larger batch is sent alone. */
  quorumEntriesBytesMax: MiB,
  /**
   * Entries of this size go to one peer at a time. On a slow link, parallel sends could outlast the election
   * timeout.
   */
  quorumLargeEntriesBytes: 128 * KiB,
  /** Size of one snapshot chunk. */
  quorumSnapshotChunkBytesMax: 512 * KiB,
  /** Size of one message between nodes. */
  peerMessageBytesMax: 32 * MiB,
  /** Records of one controller decision. They must fit into one message together with its header. */
  metadataBatchBytesMax: 31 * MiB,
  /** A peer stream with more unsent bytes is closed. */
  peerUnsentBytesMax: 64 * MiB,
  /** Inbound streams that have not completed the handshake. Further ones are refused. */
  peerPendingHandshakesMax: 64,
  /** Connections to the quorum port whose TLS handshake is not complete. */
  peerUnauthenticatedMax: 256,
  /** Timeout of the handshake. */
  peerHelloMs: 5_000,
  /** Idle time before a keepalive ping to a peer, and the timeout of that ping. */
  peerKeepaliveMs: 3_000,
  peerKeepaliveTimeoutMs: 3_000,
  /** Connect timeout of a call to a peer. */
  peerConnectMs: 2_000,
  /** Cached connections for calls to peers. */
  peerCallConnectionsMax: 64,
  /** Initial and maximum reconnect back-off. A peer that has just disconnected gets the maximum. */
  peerRedialMsMin: 20,
  peerRedialMsMax: 250,
  /** Back-off of a metadata log write after a full disk. */
  quorumDiskRetryMs: 500,
  /** Replicated entries that wait for disk space. Above this the node fails. */
  quorumWaitingEntriesBytesMax: 64 * MiB,
  /** Partitions created per event loop turn. */
  newPartitionsAtOnce: 50,
  /** Commands appended but not yet committed. Further ones are queued. */
  quorumCommandsDecidedMax: 1_000,
  /** Queued commands. Further ones are rejected. */
  quorumCommandsWaitingMax: 100_000,
  /** Forwarded commands in flight, sent or received. Further ones are rejected. */
  controllerCallsMax: 10_000,
  /** Bytes that one request or batch may decompress in a single step on the event loop. More is streamed. */
  inlinePayloadBytes: 512 * KiB,
  /** Decompressed bytes that a stream processes between two checks of its time slice. */
  payloadChunkBytes: 128 * KiB,
  /** Batches that a broker streams at once. Each needs a thread and its codec's window. */
  payloadStreamsMax: 4,
  /** A decoder that needs no more is bounded by the number of streams. It is zstd's window at level 19. */
  smallDecoderBytesMax: 8 * MiB,
  /** Memory for all larger decoders together, and its largest share of a container's memory. */
  decodersBytesMax: 512 * MiB,
  memoryForDecodersShare: 1 / 3,
  /** Decompressed size of a batch whose codec cannot stream: gzip and zstd without a codec pool. */
  bufferedPayloadBytesMax: 512 * MiB,
  /** Records in one batch. The cleaner keeps a bit for each. */
  recordsPerBatchMax: 2 ** 28,
  /** Rejected records that a produce response lists for one partition, and for all together. */
  recordErrorsMax: 1_000,
  recordErrorsPerResponseMax: 10_000,
  /** Decompressed size of a batch that is decoded whole: by the client, the CLI and the readers of internal logs. */
  decompressedBatchBytesMax: 64 * MiB,
  /** Interval at which leaders check whether to shrink or expand an ISR. */
  isrTickMs: 500,
  /**
   * A response of this size implies a backlog, so the follower fetches again without waiting for its sync.
   */
  followerPipelineBytesMin: 256 * KiB,
  /** A Fetch ends with the push that reaches this total. A slow follower is thus sent at most this and one response. */
  pushWindowBytes: 1 * MiB,
  /** Plaintext that is encrypted at once. */
  tlsWriteBytesMax: 512 * KiB,
  /** Interval at which key and trust stores are read. A change is loaded once two reads agree. */
  tlsPollMs: 1_000,
  /** Partitions for which a client remembers the last leader epoch. */
  leaderEpochsKeptMax: 100_000,
  /** Groups and transactional ids whose coordinator a client remembers. */
  coordinatorsKeptMax: 10_000,
  /** How often offsets are renewed without a membership: by a consumer that commits automatically, and by Connect and SQL. */
  offsetRenewalMs: 3_600_000,
  /** A producer forgets a topic that it has not sent to for this long, like Java's with `metadata.max.idle.ms`. */
  producerTopicIdleMs: 300_000,
  /** A leader whose followers have not fetched twice within this time may have been deposed. */
  followerContactMs: 1_500,
  /** The lowest bandwidth assumed for a response to a follower. */
  followerBytesPerMsMin: 50 * KiB,
  /** How long a forwardable write waits out a retriable error. The short time is for a leaving broker, and for clients other than kafkajs. */
  forwardWaitMsMax: 15_000,
  forwardWaitMsShort: 3_000,
  /** Back-off of a forwarded request. */
  forwardBackoff: { initialMs: 1, maxMs: 50 },
  /** Connections to one broker for forwarded writes. A write that waits for a slow partition occupies one. */
  forwardConnectionsPerBrokerMax: 64,
  /** The writes in one forwarded request. A larger one is sent alone. */
  forwardedRequestBytesMax: MiB,
  forwardedWritesPerRequestMax: 1_000,
  /** How much of its log a leader searches for an earlier attempt of one write, before it leaves the retry to the client. */
  forwardSearchBytesMax: 16 * MiB,
  /** How many forwarded requests a leader remembers whose writes were retried, to refuse them if they still arrive. */
  supersededRequestsMax: 10_000,
  /**
   * One Ctrl-C may arrive from the terminal, npm and a parent process. Signals within this time count as one.
   */
  duplicateSignalMs: 500,
  /** The audit log writes at most this many events of one kind per window, and counts the rest. */
  auditEventsPerWindowMax: 100,
  auditWindowMs: 10_000,
  auditFieldCharactersMax: 1_000,
  /** Size of a regex in a subscription or in ListTransactions, as text and compiled. */
  clientPatternCharactersMax: 4_096,
  clientPatternInstructionsMax: 10_000,
  topicPatternsCachedMax: 1_000,
  /** Further members are listed once others have returned or expired. */
  absentMembersListedMax: 2_000,
  /** Per connection and absent member. The lookup after a redirect can fail, but the member may also be dead. */
  memberRedirectsMax: 3,
  /** Health checks count a voter or a controller as gone after this silence. */
  quorumSilenceMs: 2_000,
  quorumChecksPerWarning: 20,
  /** Consecutive checks without a commit of pending metadata, after which the quorum counts as stalled. */
  quorumStalledChecksMin: 4,
  healthPartitionsListedMax: 100,
  healthTopicsPerNodeMax: 100,
  /** Log lines of each kind of change, such as a new leader, per window. */
  changeLogLinesPerWindowMax: 200,
  changeLogWindowMs: 10_000,
  /** How long a scrape waits for another broker's end offsets. */
  lagRequestTimeoutMs: 1_000,
  usageWriteTimeoutMs: 5_000,
  /** How long an append waits for an unknown schema id to be looked up. */
  schemaLookupTimeoutMs: 2_000,
  /** Of the registry's topic, per turn of the event loop. */
  schemaReadBytes: 256 * 1024,
  usagePagesPerWriteMax: 50,
  /** Pages of up to 100 rows that a broker keeps while the usage topic is unavailable. */
  usagePendingPagesMax: 2_000,
  usageReadBytes: 256 * 1024,
  usageReportRowsMax: 100_000,
  /** The history behind `sluice explain`, for groups and for partitions each. */
  historyEventsMax: 10_000,
  historyEventsPerSubjectMax: 100,
  /** `sluice explain` compares appends with commits in this window, which moves in steps. */
  recentWindowMs: 60_000,
  recentStepMs: 10_000,
  /** How often the balancer checks its moves and starts further ones. */
  balancerStepMs: 500,
  /** A long computation lets other work run after this time. */
  computationSliceMs: 5,
  stringsSortedPerStepMax: 2_048,
  /** Lines kept in a test cluster's history. */
  historyLinesMax: 10_000,
} as const

/** The limits of the cgroup that a process runs in. Infinity stands for no limit. */
export interface ContainerLimits {
  readonly memoryBytes: number
  /** The CPU quota in cores, which may be a fraction. */
  readonly cpus: number
}

export const UNLIMITED: ContainerLimits = {
  memoryBytes: Number.POSITIVE_INFINITY,
  cpus: Number.POSITIVE_INFINITY,
}

/** Lowers a budget to its share of the container's memory. */
export function memoryBudget({ memoryBytes }: ContainerLimits, share: number, bytesMax: number): number {
  return Math.min(bytesMax, Math.floor(memoryBytes * share))
}

/**
 * More busy threads than cores would spend the quota early, and the kernel would then pause the event loop too. The extra
 * stream keeps one large batch from delaying all others.
 */
export function payloadStreamsMax({ cpus }: ContainerLimits): number {
  return Math.min(limits.payloadStreamsMax, Math.ceil(cpus) + 1)
}
