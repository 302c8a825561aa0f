import { describe, expect, it } from 'vitest'
import {
  decodeQuorumState,
  encodeQuorumState,
  initialQuorumState,
  QuorumStateFile,
  readQuorumState,
} from '../../../src/broker/quorum/log/quorum-state-file.ts'
import type { DurableState } from '../../../src/coordination/raft/event.ts'
import { silentLog } from '../../../src/runtime/log.ts'
import { DIRECTORY, TestWorld } from '../../storage/support/world.ts'
import { MemoryNetwork } from './support/memory-peers.ts'

const voted: DurableState = {
  epoch: 7,
  votedFor: { id: 2, directoryId: 'Xv3_1d6tT8Ox8oVqv5cDpA' },
  leaderId: null,
}
const led: DurableState = { epoch: 8, votedFor: null, leaderId: 3 }

function open() {
  const world = new TestWorld()
  const failures: string[] = []
  const file = new QuorumStateFile(
    {
      clock: world.clock,
      disk: world.disk,
      random: { bytes: (sizeBytes) => Buffer.alloc(sizeBytes), below: () => 0 },
      log: silentLog,
      peers: new MemoryNetwork(world.clock).peersOf('node-1'),
    },
    DIRECTORY,
    (error) => failures.push(error.code),
  )
  const told: number[] = []
  const write = (state: DurableState): void => file.write(state, () => told.push(state.epoch))
  const read = (): DurableState => readQuorumState(world.disk, DIRECTORY, 0, false)
  return { world, file, failures, told, write, read }
}

describe('quorum-state', () => {
  it("writes Kafka's JSON and reads both of its versions", () => {
    expect(encodeQuorumState(voted).toString()).toBe(
      '{"leaderId":-1,"leaderEpoch":7,"votedId":2,"votedDirectoryId":"Xv3_1d6tT8Ox8oVqv5cDpA","data_version":1,"crc32c":"0988774523"}',
    )
    for (const state of [voted, led, initialQuorumState])
      expect(decodeQuorumState(encodeQuorumState(state))).toEqual(state)
    const older =
      '{"clusterId":"","leaderId":1,"leaderEpoch":4,"votedId":-1,"appliedOffset":0,"currentVoters":[{"voterId":1}],"data_version":0}'
    expect(decodeQuorumState(Buffer.from(older))).toEqual({ epoch: 4, votedFor: null, leaderId: 1 })
  })

  it('decodes torn or malformed content to null', () => {
    const whole = encodeQuorumState(voted)
    for (let size = 0; size < whole.length; size++)
      expect(decodeQuorumState(whole.subarray(0, size))).toBeNull()
    for (const text of [
      'null',
      '7',
      '{}',
      '{"leaderId":1,"leaderEpoch":-1}',
      '{"leaderId":"1","leaderEpoch":1}',
    ])
      expect(decodeQuorumState(Buffer.from(text))).toBeNull()
  })

  it('syncs the file and its directory before confirming', () => {
    const { world, told, write, read } = open()
    write(voted)
    expect(told).toEqual([])
    world.settle()
    expect(told).toEqual([7])
    world.die(() => 0)
    expect(read()).toEqual(voted)
  })

  it('never reverts to an older state, and confirms in order', () => {
    const { world, told, write, read } = open()
    write(voted)
    write(led)
    write({ ...led, epoch: 9 })
    world.settle()
    expect(told).toEqual([7, 8, 9])
    expect(read().epoch).toBe(9)
  })

  it('retries on a full disk and writes the newest state', () => {
    const { world, told, write, read } = open()
    world.disk.capacityBytes = world.disk.usedBytes() + 10
    write(voted)
    world.settle()
    write(led)
    world.settle()
    expect(told).toEqual([])
    world.disk.capacityBytes = Number.POSITIVE_INFINITY
    world.clock.advance(2_000)
    expect(told).toEqual([7, 8])
    expect(read()).toEqual(led)
  })

  it('confirms in order after a full disk', () => {
    const { world, told, write, read } = open()
    world.disk.capacityBytes = world.disk.usedBytes() + 10
    write(voted)
    world.settle()
    world.disk.capacityBytes = Number.POSITIVE_INFINITY
    write(led)
    world.settle()
    expect(told).toEqual([7, 8])
    world.clock.advance(2_000)
    expect(told).toEqual([7, 8])
    expect(read()).toEqual(led)
  })

  it('reports a failed disk', () => {
    const { world, failures, told, write } = open()
    world.disk.fault = (operation) => (operation === 'sync' ? 'EIO' : null)
    write(voted)
    world.clock.advance(2_000)
    expect([failures, told]).toEqual([['EIO'], []])
  })

  it('is required if the log has entries and there are other voters', () => {
    const { world } = open()
    const read = (logEpoch: number, isOnlyVoter: boolean): DurableState =>
      readQuorumState(world.disk, DIRECTORY, logEpoch, isOnlyVoter)
    expect(read(0, false)).toEqual(initialQuorumState)
    expect(read(5, true)).toEqual({ ...initialQuorumState, epoch: 5 })
    expect(() => read(5, false)).toThrow('is missing')
  })

  it("ignores a vote from before the log's last epoch", () => {
    const { world, write } = open()
    write(voted)
    world.settle()
    expect(readQuorumState(world.disk, DIRECTORY, 7, false)).toEqual(voted)
    expect(readQuorumState(world.disk, DIRECTORY, 9, false)).toEqual({ ...initialQuorumState, epoch: 9 })
  })
})
