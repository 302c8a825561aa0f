/** Every version of every API has an error response, with the code where clients expect it. */
import { describe, expect, it } from 'vitest'
import { handlers } from '../../src/broker/handlers/index.ts'
import { type ApiName, errorResponders } from '../../src/embedded/faults/error-responses.ts'
import { FaultRules } from '../../src/embedded/faults/fault-rules.ts'
import { topicLists } from '../../src/embedded/faults/topic-lists.ts'
import { compile } from '../../src/protocol/codec/compile.ts'
import { errorCode } from '../../src/protocol/errors.ts'
import {
  decodeRequestHeader,
  decodeResponse,
  encodeRequest,
  encodeResponse,
} from '../../src/protocol/header.ts'
import { typicalRequests } from '../cluster/support/typical-requests.ts'

const subject = { topic: 'orders', topicId: 'AAAAAAAAAAAAAAAAAAAAAg', group: 'readers' }
const code = errorCode.POLICY_VIOLATION

/** Collects the error codes at any depth of a response. */
function codesIn(value: unknown): number[] {
  if (Array.isArray(value)) return value.flatMap(codesIn)
  if (typeof value !== 'object' || value === null || Buffer.isBuffer(value)) return []
  return Object.entries(value).flatMap(([name, inner]) =>
    /^(errorCode|partitionErrorCode)$/.test(name) ? [Number(inner)] : codesIn(inner),
  )
}

describe('error responses', () => {
  it('exist for exactly the APIs that are served', () => {
    expect(Object.keys(errorResponders).sort()).toEqual(handlers.map(({ api }) => api.name).sort())
    for (const [name, { api }] of Object.entries(errorResponders)) expect(api.name).toBe(name)
  })

  it.each(handlers.map((handler) => [handler.api.name as ApiName, handler] as const))(
    'carry the code in every version of %s',
    (name, { api, versions }) => {
      const typical = typicalRequests.find((request) => request.api.name === name)
      expect(typical).toBeDefined()
      for (let version = versions.min; version <= versions.max; version++) {
        const body = typical?.body(version, subject, 'unique') ?? {}
        const frame = Buffer.concat([...encodeRequest(api, version, 1, 'test', body as never)]).subarray(4)
        const header = decodeRequestHeader(frame)
        if (!header.ok) throw header.error
        const request = compile(api.request, version).decode(frame, header.position)
        if (!request.ok) throw request.error
        const answer = errorResponders[name].respond(request.value, {
          code,
          apiVersion: version,
          message: 'refused',
        })
        const bytes = Buffer.concat([...encodeResponse(api, version, 1, answer as never)]).subarray(4)
        const decoded = decodeResponse(api, version, bytes)
        if (!decoded.ok) throw decoded.error
        expect(codesIn(decoded.value.body), `version ${version}`).toContain(code)
      }
    },
  )
})

describe('fault rules', () => {
  const always = (): boolean => true

  it('apply in order, `times` times, and only to their topic', () => {
    const rules = new FaultRules()
    const first = rules.fail('Produce', { code: 'NOT_LEADER_OR_FOLLOWER', times: 2, topic: 'orders' })
    const second = rules.fail('Produce', { code: 'REQUEST_TIMED_OUT', executed: true })
    const strikes = ['other', 'orders', 'orders', 'orders'].map((asked) =>
      rules.match('Produce', (topic) => topic === asked),
    )
    expect(strikes.map(({ error }) => error?.code)).toEqual([7, 6, 6, 7])
    expect(strikes.map(({ error }) => error?.topic)).toEqual([null, 'orders', 'orders', null])
    expect([first.count, second.count]).toEqual([2, 2])
    second.end()
    expect(rules.match('Produce', always)).toEqual({ delayMs: 0, error: null })
    expect(rules.match('Fetch', always)).toEqual({ delayMs: 0, error: null })
  })

  it('can both delay and fail a request', () => {
    const rules = new FaultRules()
    rules.delay('Metadata', { ms: 20, times: 1 })
    rules.fail('Metadata', { code: 'LEADER_NOT_AVAILABLE' })
    expect(rules.match('Metadata', always)).toMatchObject({ delayMs: 20, error: { code: 5 } })
    expect(rules.match('Metadata', always)).toMatchObject({ delayMs: 0, error: { code: 5 } })
  })

  it.each([
    [
      () => new FaultRules().fail('Prduce' as 'Produce', { code: 'NOT_COORDINATOR' }),
      /"Prduce" is not a supported API/,
    ],
    [
      () => new FaultRules().fail('PushTelemetry' as 'Produce', { code: 'NOT_COORDINATOR' }),
      /not a supported API/,
    ],
    [
      () => new FaultRules().fail('Produce', { code: 'NONE' as 'NOT_COORDINATOR' }),
      /"NONE" is not a Kafka error code/,
    ],
    [
      () => new FaultRules().fail('Produce', { code: 'NOT_LEADER' as 'NOT_COORDINATOR' }),
      /"NOT_LEADER" is no/,
    ],
    [() => new FaultRules().fail('Produce', { code: 'NOT_COORDINATOR', times: 0 }), /times: 0/],
    [() => new FaultRules().delay('Fetch', { ms: -1 }), /ms: -1/],
    [
      () => new FaultRules().fail('Heartbeat', { code: 'NOT_COORDINATOR', topic: 't' as never }),
      /have no topics/,
    ],
  ])('reject invalid options (%#)', (make, words) => {
    expect(make).toThrow(words)
  })

  it('can be limited to a topic if the API has topics', () => {
    for (const api of Object.keys(topicLists) as (keyof typeof topicLists)[])
      expect(() => new FaultRules().fail(api, { code: 'POLICY_VIOLATION', topic: 'orders' })).not.toThrow()
  })
})
