import { describe, expect, it } from 'vitest'
import { decisionBatch, leaderChangeBatch } from '../../../src/broker/quorum/log/metadata-batches.ts'
import { epochSpans, RaftLog } from '../../../src/broker/quorum/log/raft-log.ts'
import type { QuorumWorld } from '../../../src/broker/quorum/raft-quorum-options.ts'
import { setBaseOffset, setLeaderEpoch } from '../../../src/protocol/records/batch.ts'
import { silentLog } from '../../../src/runtime/log.ts'
import type { Log } from '../../../src/storage/log/log.ts'
import { TestWorld } from '../../storage/support/world.ts'
import { MemoryNetwork } from './support/memory-peers.ts'

const NOW = 1_700_000_000_000

function batch(name: string): Buffer {
  return decisionBatch(
    [{ type: 'ConfigRecord', value: { resourceType: 2, resourceName: name, name: 'k', value: 'v' } }],
    NOW,
  )
}

/** Entries as a leader would send them. */
function replica(baseOffset: number, epoch: number, names: readonly string[]): Buffer {
  return Buffer.concat(
    names.map((name, index) => {
      const bytes = batch(name)
      setBaseOffset(bytes, 0, baseOffset + index)
      setLeaderEpoch(bytes, 0, epoch)
      return bytes
    }),
  )
}

function open() {
  const world = new TestWorld()
  const log: Log = world.create()
  const told: string[] = []
  const quorumWorld: QuorumWorld = {
    clock: world.clock,
    disk: world.disk,
    random: { bytes: (sizeBytes) => Buffer.alloc(sizeBytes), below: () => 0 },
    log: silentLog,
    peers: new MemoryNetwork(world.clock).peersOf('node-1'),
  }
  const raftLog = new RaftLog(log, quorumWorld, {
    written: () => {},
    persisted: (endOffset) => told.push(`persisted ${endOffset}`),
    rolledBack: (fromOffset) => told.push(`taken back ${fromOffset}`),
    failed: (reason) => told.push(`failed ${reason}`),
    corrupted: (reason) => told.push(`corrupted ${reason}`),
  })
  const announce = (span: { baseOffset: number; endOffset: number; epoch: number }): void => {
    told.push(`appended ${span.baseOffset}-${span.endOffset} of ${span.epoch}`)
  }
  const content = (): string[] => {
    const bytes: string[] = []
    for (let offset = log.logStartOffset; offset < log.logEndOffset; offset++)
      bytes.push(`${offset}:${log.leaderEpochOf(offset)}`)
    return bytes
  }
  return { world, log, raftLog, told, announce, content }
}

describe('the metadata log of a Raft node', () => {
  it('announces an entry when it is written, and then when it is durable', () => {
    const { world, raftLog, told, announce } = open()
    raftLog.appendControl(() => leaderChangeBatch(1, [], [], NOW), 3, announce)
    raftLog.appendDecision(batch('a'), 3, announce)
    expect(told).toEqual([])
    world.settle()
    expect(told).toEqual(['appended 0-1 of 3', 'appended 1-2 of 3', 'persisted 2'])
  })

  it('syncs follow-up entries from the same turn together', () => {
    const { world, raftLog, told, announce } = open()
    const follow = (span: { baseOffset: number; endOffset: number; epoch: number }): void => {
      announce(span)
      world.clock.endOfTurn(() => raftLog.appendDecision(batch('a'), 3, announce))
    }
    raftLog.appendControl(() => leaderChangeBatch(1, [], [], NOW), 3, follow)
    world.settle()
    expect(told).toEqual(['appended 0-1 of 3', 'appended 1-2 of 3', 'persisted 2'])
  })

  it('never announces a rolled-back entry, and retries control batches when there is space', () => {
    const { world, log, raftLog, told, announce } = open()
    world.disk.capacityBytes = world.disk.usedBytes() + 10
    raftLog.appendControl(() => leaderChangeBatch(1, [], [], NOW), 3, announce)
    raftLog.appendDecision(batch('a'), 3, announce)
    world.settle()
    expect(told).toEqual(['taken back 0'])
    world.disk.capacityBytes = Number.POSITIVE_INFINITY
    world.clock.advance(1_000)
    expect(told).toEqual(['taken back 0', 'appended 0-1 of 3', 'persisted 1'])
    expect(log.logEndOffset).toBe(1)
  })

  it("appends the leader's entries in order when there is space", () => {
    const { world, log, raftLog, told } = open()
    world.disk.capacityBytes = world.disk.usedBytes() + 10
    raftLog.appendReplica(replica(0, 2, ['a', 'b']), 2, 2)
    world.settle()
    raftLog.appendReplica(replica(2, 2, ['c']), 3, 2)
    world.settle()
    expect([log.logEndOffset, told.filter((line) => line.startsWith('persisted'))]).toEqual([0, []])
    world.disk.capacityBytes = Number.POSITIVE_INFINITY
    world.clock.advance(1_000)
    expect(log.logEndOffset).toBe(3)
    expect(told.at(-1)).toBe('persisted 3')
  })

  it('appends its control batches after entries that wait for space', () => {
    const { world, raftLog, told, announce, content } = open()
    world.disk.capacityBytes = world.disk.usedBytes() + 10
    raftLog.appendReplica(replica(0, 2, ['a', 'b']), 2, 2)
    world.settle()
    raftLog.appendControl(() => leaderChangeBatch(1, [], [], NOW), 3, announce)
    world.disk.capacityBytes = Number.POSITIVE_INFINITY
    world.clock.advance(1_000)
    expect(content()).toEqual(['0:2', '1:2', '2:3'])
    expect(told.slice(-2)).toEqual(['appended 2-3 of 3', 'persisted 3'])
  })

  it('truncates entries that wait for space, even within a message', () => {
    const { world, raftLog, told, content } = open()
    world.disk.capacityBytes = world.disk.usedBytes() + 10
    raftLog.appendReplica(replica(0, 2, ['a', 'b', 'c']), 3, 2)
    world.settle()
    raftLog.truncate(1, () => told.push('cut'))
    raftLog.appendReplica(replica(1, 3, ['d']), 2, 3)
    world.disk.capacityBytes = Number.POSITIVE_INFINITY
    world.clock.advance(1_000)
    expect(content()).toEqual(['0:2', '1:3'])
    expect(told.at(-1)).toBe('persisted 2')
  })

  it('appends only after a truncation, and ignores syncs of the truncated range', () => {
    const { world, log, raftLog, told, content } = open()
    raftLog.appendReplica(replica(0, 2, ['a', 'b', 'c', 'd']), 4, 2)
    while (log.writtenOffset < 4) world.clock.advance(1)
    raftLog.truncate(2, () => told.push('cut'))
    raftLog.appendReplica(replica(2, 3, ['e', 'f', 'g']), 5, 3)
    expect(told).toEqual([])
    world.settle()
    expect(content()).toEqual(['0:2', '1:2', '2:3', '3:3', '4:3'])
    expect(told[0]).toBe('cut')
    expect(told.at(-1)).toBe('persisted 5')
    for (const line of told.slice(1, -1)) expect(['persisted 2']).toContain(line)
    expect(log.durableOffset).toBe(5)
  })

  it("discards its unannounced entries before appending another leader's", () => {
    const { world, raftLog, told, announce, content } = open()
    raftLog.appendControl(() => leaderChangeBatch(1, [], [], NOW), 3, announce)
    world.settle()
    told.length = 0
    raftLog.appendDecision(batch('mine'), 3, announce)
    raftLog.discardUnannounced()
    raftLog.appendReplica(replica(1, 4, ['theirs', 'too']), 3, 4)
    world.settle()
    expect(content()).toEqual(['0:3', '1:4', '2:4'])
    expect(told.filter((line) => line.startsWith('appended'))).toEqual([])
    expect(told.at(-1)).toBe('persisted 3')
    for (const line of told.slice(0, -1)) expect(line).toBe('persisted 1')
  })

  it('restarts empty after a snapshot', () => {
    const { world, log, raftLog, told, content } = open()
    raftLog.appendReplica(replica(0, 2, ['a', 'b']), 2, 2)
    world.settle()
    raftLog.restartAt(10, () => told.push('restarted'))
    raftLog.appendReplica(replica(10, 5, ['k']), 11, 5)
    world.settle()
    expect([log.logStartOffset, content()]).toEqual([10, ['10:5']])
    expect(told).toEqual(['persisted 2', 'restarted', 'persisted 11'])
  })

  it('reports its epoch spans', () => {
    const { world, log, raftLog } = open()
    expect(epochSpans(log)).toEqual([])
    raftLog.appendReplica(replica(0, 2, ['a', 'b']), 2, 2)
    raftLog.appendReplica(replica(2, 5, ['c']), 3, 5)
    world.settle()
    expect(epochSpans(log)).toEqual([
      { epoch: 2, baseOffset: 0, endOffset: 2 },
      { epoch: 5, baseOffset: 2, endOffset: 3 },
    ])
  })

  it('fails if a truncation finds the retained part corrupt', () => {
    const { world, log, raftLog, told } = open()
    raftLog.appendReplica(replica(0, 2, ['a', 'b', 'c', 'd']), 4, 2)
    world.settle()
    told.length = 0
    // The length of the second entry.
    world.disk.corrupt(log.state.segments.first.log.path, batch('a').length + 8, Buffer.alloc(4))
    raftLog.truncate(3, () => told.push('cut'))
    raftLog.appendReplica(replica(3, 3, ['e']), 4, 3)
    world.settle()
    expect(told.length).toBe(1)
    expect(told[0]).toMatch(/^corrupted /)
  })

  it('reports a failed disk instead of a rollback', () => {
    const { world, raftLog, told, announce } = open()
    world.disk.fault = (operation) => (operation === 'write' ? 'EIO' : null)
    raftLog.appendDecision(batch('a'), 3, announce)
    world.settle()
    expect(told.length).toBe(1)
    expect(told[0]).toMatch(/^failed /)
    expect(raftLog.isBroken).toBe(true)
  })
})
