/** The safety properties of Raft and of the metadata log. */

import {
  configsOf,
  emptyImage,
  type MetadataImage,
  topicByName,
} from '../../coordination/metadata/image/image.ts'
import { USAGE_TOPIC } from '../../coordination/metadata/topic-name.ts'
import type { History, MetadataChange, ObservedBatch } from '../history.ts'

/**
 * A quorum leader advances the high watermark only to an entry of its own epoch (Raft, §5.4.2). An entry of an earlier
 * epoch can still be overwritten even if a majority has it.
 *
 * The first high watermark of a node that led before is exempt: it may have committed more than it announced then.
 */
export function commitInOwnEpoch(history: History): string[] {
  const longest = longestLog(history)
  const lastLed = new Map<number, number>()
  let committed = 0
  return history.leaders.flatMap(({ epoch, leader, highWatermark }) => {
    const isCarriedOver = (lastLed.get(leader) ?? epoch) < epoch
    lastLed.set(leader, epoch)
    if (highWatermark <= committed) return []
    committed = highWatermark
    // Undefined for entries written during the final shutdown, after the logs were recorded.
    const last = longest.findLast(
      ({ baseOffset, lastOffset }) => baseOffset < highWatermark && highWatermark <= lastOffset + 1,
    )
    if (isCarriedOver || last === undefined || last.leaderEpoch === epoch) return []
    return [
      `leader ${leader} of epoch ${epoch} advanced the high watermark to ${highWatermark}, an entry of epoch ${last.leaderEpoch}`,
    ]
  })
}

const METADATA_TOPIC = '__cluster_metadata'

/**
 * Committed metadata is never lost. A quorum leader's high watermark does not decrease, its log below the high
 * watermark is a prefix of the final log, and the final logs do not diverge.
 */
export function committedMetadataDurable(history: History): string[] {
  return [...regressions(history), ...divergences(history), ...lostBatches(history)]
}

function regressions({ leaders }: History): string[] {
  const announced = new Map<string, number>()
  return leaders.flatMap(({ epoch, leader, follower, highWatermark }) => {
    const key = `leader ${leader} of epoch ${epoch} to node ${follower}`
    const before = announced.get(key) ?? 0
    announced.set(key, highWatermark)
    return highWatermark < before
      ? [`${key}: the high watermark fell from ${before} to ${highWatermark}`]
      : []
  })
}

const keyOf = ({ baseOffset, leaderEpoch, checksum }: ObservedBatch): string =>
  `${baseOffset}@${leaderEpoch} ${checksum}`

function divergences({ metadataLogs }: History): string[] {
  const [first, ...others] = [...metadataLogs]
  if (first === undefined) return []
  return others.flatMap(([node, batches]) => {
    const length = Math.min(batches.length, first[1].length)
    const diverged = batches.slice(0, length).find((batch, index) => {
      const there = first[1][index]
      return there === undefined || keyOf(there) !== keyOf(batch)
    })
    return diverged === undefined
      ? []
      : [`the metadata logs of nodes ${first[0]} and ${node} diverge at offset ${diverged.baseOffset}`]
  })
}

/** Finds batches below a leader's high watermark that are missing from the final log. */
function lostBatches(history: History): string[] {
  const { observations, leaders } = history
  const kept = new Set(longestLog(history).map(keyOf))
  const committed = new Map<number, number>()
  const violations = new Set<string>()
  /** How many batches of each log were already checked. The committed prefix only grows. */
  const checked = new Map<readonly ObservedBatch[], number>()
  let next = 0
  for (const { atMs, replicas } of observations) {
    for (
      let announced = leaders[next];
      announced !== undefined && announced.atMs <= atMs;
      announced = leaders[++next]
    )
      committed.set(announced.leader, Math.max(committed.get(announced.leader) ?? 0, announced.highWatermark))
    for (const { topic, node, batches, count } of replicas) {
      if (topic !== METADATA_TOPIC) continue
      const limit = committed.get(node) ?? 0
      let at = checked.get(batches) ?? 0
      for (let batch = batches[at]; batch !== undefined && at < count; batch = batches[++at]) {
        if (batch.lastOffset >= limit) break
        if (!kept.has(keyOf(batch)))
          violations.add(`metadata offset ${batch.baseOffset} was committed by node ${node} and is lost`)
      }
      checked.set(batches, at)
    }
  }
  return [...violations]
}

const TOPIC_CONFIG = 2

/**
 * Metadata changes are linearizable, in the order of the metadata log.
 *
 * Every confirmed change is in the log, after all changes that were confirmed before it was requested. At the end every
 * broker advertises the topics in the log.
 */
export function linearizableMetadata(history: History): string[] {
  return [...outOfOrder(history), ...wronglyAdvertised(history)]
}

function outOfOrder({ metadataChanges, metadataStates }: History): string[] {
  const violations: string[] = []
  const placed: { readonly confirmedMs: number; readonly at: number }[] = []
  for (const change of metadataChanges) {
    if (change.confirmedMs === Number.POSITIVE_INFINITY) continue
    const at = metadataStates.findIndex(({ image }, index) =>
      isAppliedBetween(change.what, metadataStates[index - 1]?.image ?? emptyImage, image),
    )
    const description = `${change.what.kind} of ${change.what.topic}, confirmed at ${change.confirmedMs} ms,`
    if (at < 0) violations.push(`${description} is not in the metadata log`)
    else if (placed.some((one) => one.confirmedMs < change.invokedMs && one.at > at))
      violations.push(`${description} precedes a change that was confirmed before it was requested`)
    placed.push({ confirmedMs: change.confirmedMs, at })
  }
  return violations
}

function isAppliedBetween(
  what: MetadataChange['what'],
  before: MetadataImage,
  after: MetadataImage,
): boolean {
  if (before.topics === after.topics && before.configs === after.configs) return false
  const [was, is] = [before, after].map((image) => topicByName(image, what.topic))
  const countOf = (topic: typeof was): number => (topic === undefined ? 0 : [...topic.partitions].length)
  switch (what.kind) {
    case 'create':
      return was === undefined && is !== undefined
    case 'delete':
      return was !== undefined && is === undefined
    case 'grow':
      return countOf(was) < what.partitions && countOf(is) >= what.partitions
    case 'set': {
      const [old, now] = [before, after].map((image) =>
        configsOf(image, { type: TOPIC_CONFIG, name: what.topic }).get('retention.ms'),
      )
      return now === what.value && old !== now
    }
  }
}

function wronglyAdvertised({ advertisedTopics, metadataStates }: History): string[] {
  const image = metadataStates.at(-1)?.image
  if (image === undefined) return []
  const wanted = [...image.topics.values()].map(({ name, partitions }) => `${name} ${[...partitions].length}`)
  // A broker may create the usage topic after the last query.
  const compared = (topics: readonly string[]): string =>
    topics
      .filter((topic) => !topic.startsWith(`${USAGE_TOPIC} `))
      .sort()
      .join()
  return [...advertisedTopics]
    .filter(([, topics]) => compared(topics) !== compared(wanted))
    .map(
      ([node, topics]) => `node ${node} advertises ${topics.join(', ')} but the log has ${wanted.join(', ')}`,
    )
}

/** The longest of the nodes' final metadata logs. */
export function longestLog({ metadataLogs }: History): readonly ObservedBatch[] {
  return [...metadataLogs.values()].sort((one, other) => other.length - one.length)[0] ?? []
}

/**
 * A follower syncs metadata records before it acknowledges them, because the quorum leader counts them towards a
 * commit.
 */
export function metadataSyncedBeforeAck({ metadataAccepted }: History): string[] {
  return metadataAccepted
    .filter(({ endOffset, endOnDisk }) => endOnDisk < endOffset)
    .map(
      ({ node, endOffset, endOnDisk }) =>
        `node ${node} acknowledged metadata up to ${endOffset} but had synced only up to ${endOnDisk}`,
    )
}

/**
 * A voter grants a vote only if the request named it. A node with a new directory id is a different voter (KIP-853).
 */
export function noUnsolicitedVotes({ votes, voteRequests }: History): string[] {
  const requested = new Set(
    voteRequests.map(({ epoch, voter, candidate }) => `${epoch} ${candidate} ${voter}`),
  )
  return votes
    .filter(({ epoch, voter, anyDisk, candidate }) =>
      [voter, anyDisk].every((name) => !requested.has(`${epoch} ${candidate} ${name}`)),
    )
    .map(
      ({ epoch, voter, candidate }) => `${voter} voted for ${candidate} in epoch ${epoch} without a request`,
    )
}

/** Election safety: the quorum has at most one leader per epoch. */
export function oneLeaderPerEpoch({ leaders }: History): string[] {
  const known = new Map<number, number>()
  return leaders.flatMap(({ epoch, leader }) => {
    const before = known.get(epoch)
    known.set(epoch, leader)
    return before === undefined || before === leader ? [] : [`${before} and ${leader} lead in epoch ${epoch}`]
  })
}

/** A voter grants at most one vote per quorum epoch, across restarts. */
export function oneVotePerEpoch({ votes }: History): string[] {
  const given = new Map<string, number>()
  return votes.flatMap(({ epoch, voter, candidate }) => {
    const key = `node ${voter} in epoch ${epoch}`
    const before = given.get(key)
    given.set(key, candidate)
    return before === undefined || before === candidate ? [] : [`${key} voted for ${before} and ${candidate}`]
  })
}

/** A voter syncs its vote, or a later epoch, before sending it. Otherwise it could vote twice after a power loss. */
export function votesSyncedBeforeSent({ votes }: History): string[] {
  return votes
    .filter(({ epoch, candidate, onDisk }) => {
      if (onDisk === null || onDisk.epoch < epoch) return true
      return onDisk.epoch === epoch && onDisk.candidate !== candidate
    })
    .map(({ epoch, voter, candidate, onDisk }) => {
      const recorded = onDisk === null ? 'nothing' : `${onDisk.candidate} in epoch ${onDisk.epoch}`
      return `${voter} voted for ${candidate} in epoch ${epoch} but had synced ${recorded}`
    })
}
