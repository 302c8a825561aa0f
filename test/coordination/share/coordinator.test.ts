import { describe, expect, it } from 'vitest'
import { cleanUp, decide } from '../../../src/coordination/share/coordinator/decide.ts'
import {
  applyRecord,
  emptyShareStates,
  firstNeededOffset,
} from '../../../src/coordination/share/coordinator/state.ts'
import { errorName } from '../../../src/protocol/errors.ts'
import { decodeShareStateRecord, encodeShareStateRecord } from '../../../src/protocol/stored/share-state.ts'

const id = { groupId: 'g', topicId: 'AAAAAAAAAAAAAAAAAAAAZA', partition: 0 }
const ACCEPTED = { firstOffset: 7, lastOffset: 8, deliveryState: 2, deliveryCount: 1 }

class Coordinator {
  states = emptyShareStates
  readonly log = []
  readonly context = {
    nowMs: 0,
    updatesPerSnapshot: 2,
    image: { topics: new Map([[id.topicId, { partitions: new Map([[0, {}]]) }]]) },
  }

  run(type: string, fields = {}) {
    const { records, result } = decide(this.states, { type, id, ...fields }, this.context)
    this.append(records)
    return { ...result, error: errorName(result.errorCode) }
  }

  write(fields = {}) {
    const state = { stateEpoch: 1, leaderEpoch: 0, startOffset: 5, deliveryCompleteCount: 2 }
    return this.run('write', { ...state, stateBatches: [ACCEPTED], ...fields }).error
  }

  append(records): void {
    for (const record of records) {
      this.states = applyRecord(this.states, record, this.log.length)
      this.log.push(encodeShareStateRecord(record))
    }
  }

  /** Loads the log from `offset`, as the next coordinator does. */
  reload(offset: number): void {
    this.states = this.log.slice(offset).reduce((states, { key, value }, index) => {
      return applyRecord(states, decodeShareStateRecord(key, value).value, offset + index)
    }, emptyShareStates)
  }
}

function initialized(): Coordinator {
  const coordinator = new Coordinator()
  coordinator.run('initialize', { stateEpoch: 1, startOffset: -1 })
  return coordinator
}

describe('the share coordinator', () => {
  it('keeps the position of an added partition when its initialization is repeated', () => {
    const coordinator = new Coordinator()
    coordinator.run('initialize', { stateEpoch: 1, startOffset: 0 })
    coordinator.write()
    coordinator.run('initialize', { stateEpoch: 1, startOffset: 0 })
    expect(coordinator.run('read-summary').startOffset).toBe(5)
  })

  it('refuses to read or write what is not initialized, and to initialize an unknown partition', () => {
    const coordinator = new Coordinator()
    expect([coordinator.run('read', { leaderEpoch: 0 }).error, coordinator.write()]).toEqual([
      'INVALID_REQUEST',
      'INVALID_REQUEST',
    ])
    expect(coordinator.run('read-summary')).toMatchObject({ error: 'NONE', startOffset: -1 })
    const unknown = { id: { ...id, partition: 1 }, stateEpoch: 1, startOffset: 0 }
    expect(coordinator.run('initialize', unknown).error).toBe('UNKNOWN_TOPIC_OR_PARTITION')
    expect(coordinator.log).toEqual([])
  })

  it("fences a partition's earlier leaders with the next one's read, also after a reload", () => {
    const coordinator = initialized()
    expect(coordinator.write()).toBe('NONE')
    expect(coordinator.run('read', { leaderEpoch: 1 })).toMatchObject({
      startOffset: 5,
      stateBatches: [ACCEPTED],
    })
    coordinator.reload(0)
    expect(coordinator.write()).toBe('FENCED_LEADER_EPOCH')
    expect(coordinator.run('read', { leaderEpoch: 0 }).error).toBe('FENCED_LEADER_EPOCH')
  })

  it('ignores a repeated initialization, and fences the leader after a reset', () => {
    const coordinator = initialized()
    coordinator.write()
    coordinator.run('initialize', { stateEpoch: 1, startOffset: -1 })
    expect(coordinator.run('read-summary').startOffset).toBe(5)
    coordinator.run('initialize', { stateEpoch: 2, startOffset: 0 })
    expect(coordinator.write()).toBe('FENCED_STATE_EPOCH')
    expect(coordinator.run('read-summary')).toMatchObject({ startOffset: 0, stateBatches: [] })
  })

  it('keeps the start offset when a write arrives late', () => {
    const coordinator = initialized()
    coordinator.write({ startOffset: 9, deliveryCompleteCount: 0, stateBatches: [] })
    coordinator.write()
    expect(coordinator.run('read-summary')).toMatchObject({
      startOffset: 9,
      deliveryCompleteCount: 0,
      stateBatches: [],
    })
  })

  it('loads the same state from a log that is pruned below its snapshot', () => {
    const coordinator = initialized()
    coordinator.write()
    for (const startOffset of [5, 6, 7]) coordinator.write({ startOffset, stateBatches: [] })
    const before = coordinator.run('read-summary')
    expect(firstNeededOffset(coordinator.states, coordinator.log.length)).toBe(3)
    for (const offset of [2, 3]) {
      coordinator.reload(offset)
      expect(coordinator.run('read-summary')).toEqual(before)
    }
  })

  it('snapshots a cold state, and deletes that of a deleted topic', () => {
    const coordinator = initialized()
    const run = (coldMs) => coordinator.append(cleanUp(coordinator.states, { coldMs }, coordinator.context))
    run(-1)
    expect(firstNeededOffset(coordinator.states, 99)).toBe(0)
    run(0)
    expect(firstNeededOffset(coordinator.states, 99)).toBe(1)
    coordinator.context.image.topics.clear()
    run(-1)
    coordinator.reload(0)
    expect(coordinator.states.size).toBe(0)
  })
})
