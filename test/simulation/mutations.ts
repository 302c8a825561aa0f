/**
 * One-line bugs in safety-critical code. `--planted` measures how quickly the simulator catches each.
 */

export interface Mutation {
  readonly name: string
  readonly file: string
  /** Must occur exactly once in the file. */
  readonly from: string
  readonly to: string
  /** The invariant that must report the bug. Without it, any violation or crash counts. */
  readonly invariant?: string
}

export const mutations: readonly Mutation[] = [
  {
    name: 'a segment is not synced',
    file: 'src/storage/log/log-syncer.ts',
    from: '    segment.log.sync((error) => {',
    to: '    this.#state.environment.clock.endOfTurn(() => { const error: DiskError | null = null as DiskError | null',
  },
  {
    name: "new segments' directory entries are not synced",
    file: 'src/storage/log/log-syncer.ts',
    from: '    if (dirEntries) jobs.push(',
    to: '    if (dirEntries && parentDir) jobs.push(',
  },
  {
    name: 'acks=all does not wait for replication',
    file: 'src/broker/partitions/partition.ts',
    from: '    else if (this.#log.highWatermark >= ack.endOffset) ack.settle(0)',
    to: '    else if (this.#log.writtenOffset >= ack.endOffset || ack.endOffset > 0) ack.settle(0)',
  },
  {
    name: 'the high watermark counts one follower only',
    file: 'src/coordination/replication/partition-leader.ts',
    from: '      lowest = Math.min(lowest, endOffset)\n',
    to: '      lowest = Math.min(lowest, endOffset)\n      break\n',
  },
  {
    name: 'the high watermark counts the leader only',
    file: 'src/coordination/replication/partition-leader.ts',
    from: '      if (!this.#isInMaximalIsr(replica)) continue\n',
    to: '      if (replica >= 0) continue\n',
  },
  {
    name: 'a follower reports unsynced records as persisted',
    file: 'src/broker/replication/followed-partition.ts',
    from: '      persistedOffset: Math.min(log.persistedOffset, fetchOffset),',
    to: '      persistedOffset: fetchOffset,',
  },
  {
    name: 'consumers read to the log end',
    file: 'src/broker/fetch/partition-fetch.ts',
    from: '          : log.highWatermark\n',
    to: '          : log.writtenOffset\n',
  },
  {
    name: 'a vote is not synced',
    file: 'src/storage/atomic-file.ts',
    from: '    file.syncSync()\n',
    to: '',
  },
  {
    name: 'duplicates are not recognised',
    file: 'src/storage/producers/producer-entry.ts',
    from: '  if (batch.producerEpoch !== entry.producerEpoch) return null\n  const lastSequence',
    to: '  if (batch.producerEpoch <= entry.producerEpoch) return null\n  const lastSequence',
  },
  {
    name: 'the leader does not report a diverging epoch',
    file: 'src/broker/fetch/partition-fetch.ts',
    from: '  if (wanted.lastFetchedEpoch < 0) return null\n',
    to: '  if (wanted.lastFetchedEpoch >= -1) return null\n',
  },
  {
    name: 'an ISR change takes effect before it is committed',
    file: 'src/coordination/replication/partition-leader.ts',
    from: '    return this.#partition.isr.includes(replica) || this.#proposed?.has(replica) === true',
    to: '    return this.#proposed === null ? this.#partition.isr.includes(replica) : this.#proposed.has(replica)',
  },
  {
    name: 'a follower truncates to its high watermark',
    file: 'src/coordination/replication/partition-follower.ts',
    from: '    return this.#log.corruption === null ? this.#fetch() : this.#reportCorruption(this.#log.corruption.offset)',
    to: '    return this.#log.corruption === null && this.#log.logEndOffset <= this.#log.highWatermark ? this.#fetch() : this.#truncateTo(this.#log.corruption?.offset ?? this.#log.highWatermark)',
  },
  {
    name: "a follower ignores the leader's epoch end offset",
    file: 'src/coordination/replication/partition-follower.ts',
    from: '    return Math.min(own.endOffset, diverging.endOffset, end)\n',
    to: '    return Math.min(own.endOffset, end)\n',
  },
  {
    name: 'a follower sets its high watermark to its log end',
    file: 'src/coordination/replication/partition-follower.ts',
    from: '    const committed = Math.min(this.#leaderHighWatermark, logEndOffset)',
    to: '    const committed = logEndOffset',
  },
  {
    name: 'pending acks survive a leader epoch change',
    file: 'src/coordination/replication/partition-leader.ts',
    from: "      return [{ type: 'fail-acks', errorCode: errorCode.NOT_LEADER_OR_FOLLOWER }]",
    to: '      return NOTHING',
  },
  {
    name: 'min.insync.replicas is ignored',
    file: 'src/coordination/replication/partition-leader.ts',
    from: '    return this.spareReplicas >= 0\n',
    to: '    return this.spareReplicas >= -9\n',
  },
  {
    name: 'a replica joins the ISR below the high watermark',
    file: 'src/coordination/replication/partition-leader.ts',
    from: '    if (endOffset < Math.max(this.#highWatermark, this.#epochStartOffset)) return false\n',
    to: '    if (endOffset < 0) return false\n',
  },
  {
    name: 'a replica joins the ISR below the epoch start offset',
    file: 'src/coordination/replication/partition-leader.ts',
    from: '    if (endOffset < Math.max(this.#highWatermark, this.#epochStartOffset)) return false\n',
    to: '    if (endOffset < this.#highWatermark) return false\n',
  },
  {
    name: 'unclean election is always enabled',
    file: 'src/coordination/metadata/partitions/election-rules.ts',
    from: "  return rules.allowsUnclean ? 'unclean' : 'online'\n",
    to: "  return rules.insyncReplicasMin >= 0 ? 'unclean' : 'online'\n",
  },
  {
    name: 'a replica outside the ISR is elected',
    file: 'src/coordination/metadata/partitions/partition-change.ts',
    from: '  const mayLead = (id: number): boolean => draft.isr.includes(id) && facts.isActive(id)\n',
    to: '  const mayLead = (id: number): boolean => facts.isActive(id)\n',
  },
  {
    name: 'a replica that left a sufficient ISR stays eligible',
    file: 'src/coordination/metadata/partitions/partition-change.ts',
    from: '  return draft.isr.length >= insyncReplicasNeeded(draft, facts.insyncReplicasMin)\n',
    to: '  return false\n',
  },
  {
    name: 'a replaced disk is mistaken for the old one',
    file: 'src/coordination/metadata/partitions/data-loss.ts',
    from: "  if (before === undefined || hasItsDirectories !== true) return () => 'everything'\n",
    to: "  if (before === undefined || hasItsDirectories === undefined) return () => 'everything'\n",
  },
  {
    name: 'fenced brokers stay in the ISR',
    file: 'src/coordination/metadata/partitions/elections.ts',
    from: '  const inSync = partition.isr.filter((id) => isActive(image.brokers.get(id)))\n',
    to: '  const inSync = partition.isr.filter((id) => isActive(image.brokers.get(id)) || id !== partition.leader)\n',
  },
  {
    name: 'a producer id block is allocated twice',
    file: 'src/coordination/metadata/decide/allocate-producer-ids.ts',
    from: '  const nextProducerId = first + BigInt(size)\n',
    to: '  const nextProducerId = first + BigInt(size - size)\n',
  },
  {
    name: 'votes are sent before they are synced',
    file: 'src/coordination/raft/node-state.ts',
    from: '    if (this.isStateDurable) this.emit(effect)\n',
    to: '    if (this.isStateDurable || to >= 0) this.emit(effect)\n',
  },
  {
    name: 'a voter votes twice in an epoch',
    file: 'src/coordination/raft/voting.ts',
    from: '    respond(node, request, isLogUpToDate && isSameReplica(votedFor, request.candidate))\n',
    to: '    respond(node, request, votedFor.id >= 0)\n',
  },
  {
    name: 'a vote is granted to a candidate with a stale log',
    file: 'src/coordination/raft/voting.ts',
    from: '  return log.epoch > own.epoch || (log.epoch === own.epoch && log.endOffset >= own.endOffset)\n',
    to: '  return log.epoch >= own.epoch || log.endOffset >= own.endOffset\n',
  },
  {
    name: 'the quorum counts unsynced entries',
    file: 'src/coordination/raft/log-receiver.ts',
    from: '    return Math.min(this.#matchedOffset, this.#node.persistedOffset)\n',
    to: '    return this.#matchedOffset\n',
  },
  {
    name: 'entries of earlier epochs are committed by counting',
    file: 'src/coordination/raft/roles/leader.ts',
    from: '    if (offset <= this.#epochStartOffset) return null\n',
    to: '    if (offset < 0) return null\n',
  },
  {
    name: 'a minority commits',
    file: 'src/coordination/raft/quorum/majority-offset.ts',
    from: '  return descending[majorityOf(offsets.length) - 1] ?? -1\n',
    to: '  return descending[majorityOf(offsets.length) - 2] ?? -1\n',
  },
  {
    name: 'a replaced voter is mistaken for the old one',
    file: 'src/coordination/raft/voting.ts',
    from: '  return voter.directoryId === node.self.directoryId\n',
    to: '  return voter.directoryId !== UNKNOWN_DIRECTORY\n',
  },
  {
    name: 'an unclean shutdown is treated as clean',
    file: 'src/storage/recovery/recovery-policy.ts',
    from: '  if (shutdown.wasClean) return null\n',
    to: '  if (shutdown.wasClean || firstOffset >= 0) return null\n',
  },
  {
    name: 'producer state survives truncation',
    file: 'src/storage/log/log-truncation.ts',
    from: '  const isUndone = !plan.removesFiles && state.producers.truncateTo(endOffset)\n',
    to: '  const isUndone = true\n',
  },
  {
    name: 'truncation clears all leader epochs',
    file: 'src/storage/log/log-truncation.ts',
    from: '  state.epochs.truncateFromEnd(endOffset)\n',
    to: '  state.epochs.clear()\n',
  },
  {
    name: 'producer state is not rebuilt at startup',
    file: 'src/storage/recovery/log-recovery.ts',
    from: '  const isKnown = from >= endOffset && checkedFrom === null\n',
    to: '  const isKnown = from >= 0\n',
  },
  {
    name: 'the producer window is four batches',
    file: 'src/storage/producers/producer-entry.ts',
    from: 'export const RECENT_BATCHES_MAX = 5\n',
    to: 'export const RECENT_BATCHES_MAX = 4\n',
  },
  {
    name: 'a sequence gap is accepted',
    file: 'src/storage/producers/producer-state.ts',
    from: '    if (batch.baseSequence === expected) return this.#checkTransaction(batch, entry)\n',
    to: '    if (batch.baseSequence >= expected) return this.#checkTransaction(batch, entry)\n',
  },
  {
    name: 'an epoch ends one offset late',
    file: 'src/storage/log/leader-epoch-cache.ts',
    from: '    const endOffset = entries[above]?.startOffset ?? logEndOffset\n',
    to: '    const endOffset = (entries[above]?.startOffset ?? logEndOffset - 1) + 1\n',
  },
  {
    name: 'offsets are acknowledged before they are committed',
    file: 'src/broker/coordinators/runtime/coordinator.ts',
    from: '      onResult(code)\n    }\n    this.#partition.whenCommitted({ endOffset: this.#lastEndOffset, settle })\n',
    to: '      onResult(code)\n    }\n    this.#partition.whenWritten({ endOffset: this.#lastEndOffset, settle })\n',
  },
  {
    name: 'a coordinator serves before it has loaded',
    file: 'src/broker/coordinators/runtime/loader.ts',
    from: '    if (this.#offset >= this.#log.writtenOffset) {\n',
    to: '    if (this.#offset >= 0) {\n',
  },
  {
    name: 'commits from an earlier generation are accepted',
    file: 'src/coordination/groups/decide/offset-commit.ts',
    from: '  if (generation !== group.generation) return errorCode.ILLEGAL_GENERATION\n',
    to: '  if (generation > group.generation) return errorCode.ILLEGAL_GENERATION\n',
  },
  {
    name: 'retention deletes above the high watermark',
    file: 'src/storage/cleanup/retention-plan.ts',
    from: '    if (segment === undefined || segment.nextOffset > highWatermark) break\n',
    to: '    if (segment === undefined || segment.nextOffset < highWatermark - 1e15) break\n',
  },
  {
    name: 'compaction passes the last stable offset',
    file: 'src/storage/cleanup/compaction-plan.ts',
    from: '  let endOffset = Math.min(input.stableOffset, activeBaseOffset)\n',
    to: '  let endOffset = activeBaseOffset\n',
  },
  {
    name: 'a timestamp lookup skips an exact match',
    file: 'src/storage/log/timestamp-lookup.ts',
    from: '    record.timestampMs >= timestampMs && record.offset >= logStartOffset\n',
    to: '    record.timestampMs > timestampMs && record.offset >= logStartOffset\n',
  },
  {
    name: 'the clean shutdown marker is not removed',
    file: 'src/storage/directories/log-directory.ts',
    from: '    if (marker !== null) disk.remove(markerPath)\n',
    to: '',
  },
  {
    name: 'a deposed leader keeps serving',
    file: 'src/broker/partitions/partition.ts',
    from: '        this.#leader = null\n        this.#failAll(effect.errorCode)\n',
    to: '        this.#failAll(effect.errorCode)\n',
  },
  {
    name: 'truncation skips the time index',
    file: 'src/storage/segment/segment.ts',
    from: '    this.timeIndex.truncateTo(offset)\n',
    to: '',
  },
  {
    name: 'a sealed segment lacks its last time index entry',
    file: 'src/storage/segment/segment.ts',
    from: '  seal(): void {\n    if (this.writtenBytes === 0) return\n    this.#indexMaxTimestamp()\n',
    to: '  seal(): void {\n    if (this.writtenBytes === 0) return\n',
  },
  {
    name: 'a controller acts before applying committed records',
    file: 'src/broker/quorum/leadership.ts',
    from: ' || offset < this.#beginOffset)',
    to: ' || this.#beginOffset < 0)',
  },
  {
    name: 'fetch responses omit the aborted transactions',
    file: 'src/broker/fetch/partition-fetch.ts',
    from: 'this.#params.readCommitted ? aborted : null',
    to: 'this.#params.readCommitted ? [] : null',
    invariant: 'no reads of aborted transactions',
  },
  {
    name: 'read_committed reads up to the high watermark',
    file: 'src/broker/fetch/partition-fetch.ts',
    from: '          ? log.lastStableOffset\n',
    to: '          ? log.highWatermark\n',
    invariant: 'no precommitted reads',
  },
  {
    name: 'a commit marker loses a pending offset',
    file: 'src/coordination/groups/apply.ts',
    from: '  if (committed) for (const write of pending)',
    to: '  if (committed) for (const write of pending.slice(1))',
    invariant: 'transactions are atomic',
  },
  {
    name: 'open transactions do not hold back the last stable offset',
    file: 'src/storage/producers/producer-state.ts',
    from: '      first = offset\n      break\n',
    to: '      break\n',
    invariant: 'no circular information flow',
  },
  {
    name: 'a transaction forgets its earlier partitions',
    file: 'src/coordination/transactions/decide/add-partitions.ts',
    from: 'partitions: union(ongoing.partitions, added)',
    to: 'partitions: added',
    invariant: 'one marker per transaction',
  },
  {
    name: 'transactions never time out',
    file: 'src/coordination/transactions/decide.ts',
    from: "      if (transaction.status === 'Ongoing')\n",
    to: "      if (transaction.status === 'Empty')\n",
    invariant: 'no hanging transactions',
  },
  {
    name: 'the coordinator adds partitions for an old epoch',
    file: 'src/coordination/transactions/decide/add-partitions.ts',
    from: 'producerEpoch !== known.producerEpoch ||',
    to: 'producerEpoch > known.producerEpoch ||',
    invariant: 'zombies are fenced',
  },
  {
    name: 'a repeated EndTxn succeeds with either result',
    file: 'src/coordination/transactions/decide/end-transaction.ts',
    from: 'if (outcomes.includes(known.status))',
    to: "if (known.status !== 'Empty')",
    invariant: 'transaction outcomes are final',
  },
  {
    name: 'an abort marker applies the pending offsets',
    file: 'src/coordination/groups/apply.ts',
    from: '  if (committed) for (',
    to: '  for (',
    invariant: 'exactly-once processing',
  },
]
