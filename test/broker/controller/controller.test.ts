/** Routing of a command to the active controller. */
import { describe, expect, it } from 'vitest'
import { RetryBackoff } from '../../../src/broker/controller/broker-side/retry-backoff.ts'
import { brokerHeartbeatCommand } from '../../../src/broker/controller/commands/broker-lifecycle-commands.ts'
import { untyped } from '../../../src/broker/controller/commands/command.ts'
import { Controller } from '../../../src/broker/controller/controller.ts'
import { NotController } from '../../../src/broker/quorum/errors.ts'
import type { ClusterQuorum, CommandPayload } from '../../../src/broker/quorum/metadata-quorum.ts'
import type { ApiRange } from '../../../src/broker/quorum/transport/peer-versions.ts'
import { encodeToBuffer } from '../../../src/protocol/codec/compile.ts'
import { errorCode } from '../../../src/protocol/errors.ts'
import {
  type BrokerHeartbeatRequest,
  brokerHeartbeat,
} from '../../../src/protocol/messages/broker-heartbeat.ts'
import { silentLog } from '../../../src/runtime/log.ts'
import { cluster, heartbeat, uuid } from '../../coordination/metadata/support.ts'

const VERSION = brokerHeartbeat.versions.max

/** A controller that loses leadership during a command. `next` responds for its successor. */
function open(
  next: (payload: Buffer) => Promise<Buffer>,
  failure: Error | null = null,
  apis: readonly ApiRange[] = [{ key: brokerHeartbeat.key, min: 0, max: VERSION }],
): Controller {
  const lost = new NotController(2, 'leadership was lost before the change was committed')
  const quorum = {
    image: cluster(null, null, null),
    isActive: true,
    failure,
    submit: () => Promise.reject(failure ?? lost),
    serveCommands() {},
    callController: async (payload: CommandPayload) =>
      next(typeof payload === 'function' ? payload(apis) : payload),
  } as unknown as ClusterQuorum
  const node = { nodeId: 1, statics: new Map<string, string>() }
  const random = { bytes: (sizeBytes: number) => Buffer.alloc(sizeBytes), below: () => 0 }
  const canReach = () => Promise.resolve(true)
  const facts = { quorum, node, random, canReach, hasLiveSession: () => false, renewSession() {} }
  return new Controller(facts, [untyped(brokerHeartbeatCommand)], silentLog)
}

const answer = { throttleTimeMs: 0, errorCode: 0, isCaughtUp: true, isFenced: false, shouldShutDown: false }

describe('a request to the active controller', () => {
  it('is retried on the next controller if this one resigns', async () => {
    const controller = open(async () => encodeToBuffer(brokerHeartbeat.response, VERSION, answer))
    expect(await controller.call(brokerHeartbeatCommand, VERSION, heartbeat(2, 1n))).toMatchObject(answer)
  })

  it('is retried on the next controller if the metadata log fails', async () => {
    const failure = new Error('the metadata log cannot be written any more: EIO')
    const controller = open(async () => encodeToBuffer(brokerHeartbeat.response, VERSION, answer), failure)
    expect(await controller.call(brokerHeartbeatCommand, VERSION, heartbeat(2, 1n))).toMatchObject(answer)
  })

  it('times out if no controller responds', async () => {
    const controller = open(() => Promise.reject(new NotController(-1, 'no controller answered')))
    const refused = await controller.call(brokerHeartbeatCommand, VERSION, heartbeat(2, 1n))
    expect(refused.errorCode).toBe(errorCode.REQUEST_TIMED_OUT)
  })

  it('returns an error instead of throwing if the local or remote controller fails', async () => {
    const controller = open(() => Promise.reject(new Error('the controller failed: EIO on its metadata log')))
    const refused = await controller.call(brokerHeartbeatCommand, VERSION, heartbeat(2, 1n))
    expect(refused.errorCode).toBe(errorCode.UNKNOWN_SERVER_ERROR)
  })
})

describe('a request to a controller of another version', () => {
  const { key } = brokerHeartbeat

  async function send(apis: readonly ApiRange[], request: BrokerHeartbeatRequest = heartbeat(2, 1n)) {
    const versions: number[] = []
    const respond = async (payload: Buffer): Promise<Buffer> => {
      versions.push(payload.readInt16BE(2))
      return encodeToBuffer(brokerHeartbeat.response, payload.readInt16BE(2), answer)
    }
    const response = await open(respond, null, apis).call(brokerHeartbeatCommand, VERSION, request)
    return { versions, errorCode: response.errorCode }
  }

  it.each([
    [0, 0],
    [VERSION + 1, VERSION],
  ])('with maximum version %i uses version %i', async (max, version) => {
    expect(await send([{ key, min: 0, max }])).toEqual({ versions: [version], errorCode: 0 })
  })

  it('is not sent without a common version, or if that version lacks a field that is set', async () => {
    const refused = { versions: [], errorCode: errorCode.UNSUPPORTED_VERSION }
    expect(await send([])).toEqual(refused)
    expect(await send([{ key, min: VERSION + 1, max: VERSION + 1 }])).toEqual(refused)
    expect(await send([{ key, min: 0, max: 0 }], { ...heartbeat(2, 1n), offlineLogDirs: [uuid(1)] })).toEqual(
      refused,
    )
  })

  it('backs off only while the controller fails', () => {
    const backoff = new RetryBackoff()
    const codes = [...Array(6).fill(errorCode.UNKNOWN_SERVER_ERROR), errorCode.REQUEST_TIMED_OUT]
    const delays = codes.map((code) => {
      backoff.onResponse(code)
      return backoff.delayMs(50)
    })
    expect(delays).toEqual([100, 200, 400, 800, 1_000, 1_000, 50])
  })
})
