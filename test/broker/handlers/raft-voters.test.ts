/** A lagging node has until the request's timeout to catch up and become a voter. */
import { describe, expect, it } from 'vitest'
import type { ControllerContext } from '../../../src/broker/controller/commands/command.ts'
import { addRaftVoterCommand, removeRaftVoterCommand } from '../../../src/broker/handlers/raft-voters.ts'
import { VoterChangeRejected } from '../../../src/broker/quorum/errors.ts'
import { errorCode } from '../../../src/protocol/errors.ts'

const HIGH_WATERMARK = 40
const request = {
  clusterId: null,
  timeoutMs: 5_000,
  voterId: 2,
  voterDirectoryId: 'AAAAAAAAAAAAAAAAAAAAAg',
  listeners: [{ name: 'CONTROLLER', host: 'two', port: 9093 }],
  ackWhenCommitted: true,
}

/** Adds node 2 to a quorum that rejects it this many times. Returns the response and the waits. */
async function add(refusals: number) {
  const waits: [number, number[], number][] = []
  let asked = 0
  const quorum = {
    clusterId: 'cluster',
    status: {
      voters: [],
      observers: [{ id: 2, directoryId: request.voterDirectoryId, endpoints: [] }],
      highWatermark: HIGH_WATERMARK,
    },
    changeVoters: async () => {
      if (asked++ < refusals) throw new VoterChangeRejected('not-caught-up')
    },
    whenApplied: async (offset: number, nodeIds: () => Iterable<number>, deadlineMs: number) => {
      waits.push([offset, [...nodeIds()], deadlineMs])
    },
  }
  const facts = { quorum, canReach: async () => true } as unknown as ControllerContext
  const answer = await addRaftVoterCommand.execute(request, facts, 1)
  return { code: answer.errorCode, waits }
}

describe('adding a voter', () => {
  it('waits for a lagging node and retries', async () => {
    expect(await add(2)).toEqual({
      code: 0,
      waits: [
        [HIGH_WATERMARK, [2], 500],
        [HIGH_WATERMARK, [2], 500],
      ],
    })
  })

  it('fails after the timeout', async () => {
    const { code, waits } = await add(Number.POSITIVE_INFINITY)
    expect(code).toBe(errorCode.REQUEST_TIMED_OUT)
    expect(waits).toHaveLength(9)
  })
})

describe('removing a voter', () => {
  it.each([
    ['change-in-progress', errorCode.REQUEST_TIMED_OUT],
    ['not-leader', errorCode.REQUEST_TIMED_OUT],
    ['no-majority-left', errorCode.INVALID_REQUEST],
  ] as const)('maps the rejection %s to error %i', async (reason, code) => {
    const voter = { id: 2, directoryId: request.voterDirectoryId, endpoints: [] }
    const quorum = {
      clusterId: 'cluster',
      status: { voters: [voter] },
      changeVoters: async () => {
        throw new VoterChangeRejected(reason)
      },
    }
    const facts = { quorum } as unknown as ControllerContext
    expect((await removeRaftVoterCommand.execute(request, facts, 1)).errorCode).toBe(code)
  })
})
