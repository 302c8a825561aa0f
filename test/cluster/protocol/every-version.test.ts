/**
 * Sends a typical request and all of Kafka's golden requests for every advertised API version.
 *
 * Each must get one response that decodes completely. A response that its version cannot encode closes the
 * connection, which these tests detect.
 */
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { decodeResponse } from '../../../src/protocol/header.ts'
import { apiVersions } from '../../../src/protocol/messages/api-versions.ts'
import { createTopics } from '../../../src/protocol/messages/create-topics.ts'
import { findCoordinator } from '../../../src/protocol/messages/find-coordinator.ts'
import { apiByKey } from '../../../src/protocol/messages/index.ts'
import { offsetCommit } from '../../../src/protocol/messages/offset-commit.ts'
import { produce } from '../../../src/protocol/messages/produce.ts'
import type { Api } from '../../../src/protocol/schema/message.ts'
import { type GoldenLine, readGoldenLines } from '../../protocol/golden-files.ts'
import { type BrokerProcess, startBroker } from '../support/broker-process.ts'
import { ConnectionClosed, RawConnection } from '../support/raw-connection.ts'
import type { Subject } from '../support/typical/typical.ts'
import { typicalRequests } from '../support/typical-requests.ts'

interface Range {
  readonly api: Api
  readonly min: number
  readonly max: number
}

const TOPIC = 'every-version'
const GROUP = 'every-version-group'
const CORRELATION_ID = 77

let broker: BrokerProcess
let subject: Subject
let served: Range[]

beforeAll(async () => {
  broker = await startBroker()
  const connection = await RawConnection.open(broker.port)
  const response = await connection.request(apiVersions, 0, {})
  served = response.apiKeys.map(({ apiKey, minVersion, maxVersion }) => {
    const api = apiByKey(apiKey)
    if (api === undefined) throw new Error(`ApiVersions advertises the unknown API ${apiKey}`)
    // Produce is advertised from version 0 but served from version 3 (KAFKA-18659).
    return { api, min: Math.max(minVersion, api.versions.min), max: maxVersion }
  })
  const created = await connection.request(createTopics, 7, {
    topics: [{ name: TOPIC, numPartitions: 2, replicationFactor: 1, assignments: [], configs: [] }],
  })
  subject = { topic: TOPIC, topicId: created.topics[0]?.topicId ?? '', group: GROUP }
  await connection.request(findCoordinator, 4, { coordinatorKeys: [GROUP] })
  await connection.request(findCoordinator, 4, { keyType: 1, coordinatorKeys: [GROUP] })
  await connection.request(findCoordinator, 6, {
    keyType: 2,
    coordinatorKeys: [`${GROUP}:${subject.topicId}:0`],
  })
  const partitions = [{ partitionIndex: 0, committedOffset: 0n, committedMetadata: '' }]
  await connection.request(offsetCommit, 9, {
    groupId: GROUP,
    memberId: '',
    topics: [{ name: TOPIC, partitions }],
  })
  connection.close()
})

afterAll(async () => {
  await broker.close()
})

/** Collects the error codes at any depth of a response. */
function errorCodesOf(value: unknown): number[] {
  if (Array.isArray(value)) return value.flatMap(errorCodesOf)
  if (typeof value !== 'object' || value === null || Buffer.isBuffer(value)) return []
  return Object.entries(value).flatMap(([name, part]) =>
    name === 'errorCode' ? [Number(part)] : errorCodesOf(part),
  )
}

/** The expected errors of typical requests that deliberately name something that does not exist. */
const EXPECTED_ERRORS: Readonly<Record<string, readonly number[]>> = {
  SyncGroup: [25],
  Heartbeat: [25],
  LeaveGroup: [25],
  ConsumerGroupDescribe: [69],
  DeleteGroups: [69],
  DeleteTopics: [3],
  CreatePartitions: [37],
  AlterReplicaLogDirs: [57],
  ElectLeaders: [84],
  UnregisterBroker: [102],
  AddRaftVoter: [42],
  RemoveRaftVoter: [127],
  AddOffsetsToTxn: [49],
  EndTxn: [49],
  TxnOffsetCommit: [49],
  DescribeTransactions: [105],
  SaslHandshake: [34],
  SaslAuthenticate: [34],
  DescribeAcls: [54],
  CreateAcls: [54],
  DeleteAcls: [54],
  AlterUserScramCredentials: [91],
}

describe('typical requests', () => {
  test('exist for every served API', () => {
    const known = new Set(typicalRequests.map(({ api }) => api.name))
    expect(served.map(({ api }) => api.name).filter((name) => !known.has(name))).toEqual([])
  })

  test('get the expected response in every version', async () => {
    const wrong: string[] = []
    for (const { api, min, max } of served) {
      const request = typicalRequests.find((candidate) => candidate.api.key === api.key)
      if (request === undefined) continue
      for (let version = min; version <= max; version++) {
        const connection = await RawConnection.open(broker.port)
        try {
          const unique = `${api.name}-${version}`
          const response = await connection.request(api, version, request.body(version, subject, unique))
          const codes = errorCodesOf(response).filter((code) => code !== 0)
          const wanted =
            EXPECTED_ERRORS[api.name] ?? (api.name === 'JoinGroup' && version >= 4 ? [79] : request.errors)
          if (codes.join() !== wanted.join()) wrong.push(`${api.name} ${version}: error ${codes.join()}`)
        } catch (error) {
          wrong.push(`${api.name} ${version}: ${error}`)
        }
        connection.close()
      }
    }
    expect(wrong).toEqual([])
  })
})

/** acks=0 has no response. Kafka reports a failure by closing the connection. */
async function probeAfterAcksZero(connection: RawConnection, after: number): Promise<string | null> {
  await connection.response(apiVersions, 0, after).catch((error: unknown) => {
    if (!(error instanceof ConnectionClosed)) throw error
  })
  return null
}

/** Sends the golden request, then a second request to check that the connection is still open. */
async function checkGoldenRequest(line: GoldenLine, api: Api): Promise<string | null> {
  const connection = await RawConnection.open(broker.port)
  try {
    connection.write(frameOf(line, api))
    const after = connection.post(apiVersions, 0, {})
    if (api.key === produce.key && (line.json as { acks: number }).acks === 0)
      return await probeAfterAcksZero(connection, after)
    const frame = await connection.frame()
    const decoded = decodeResponse(api, line.version, frame)
    if (!decoded.ok) return decoded.error.message
    if (decoded.value.correlationId !== CORRELATION_ID) return 'no response'
    if (decoded.position !== frame.length) return 'trailing bytes in the response'
    await connection.response(apiVersions, 0, after)
    return null
  } catch (error) {
    return error instanceof ConnectionClosed ? 'closed' : String(error)
  } finally {
    connection.close()
  }
}

function frameOf(line: GoldenLine, api: Api): Buffer {
  const flexible = api.flexibleSince !== null && line.version >= api.flexibleSince
  const header = Buffer.alloc(4 + 10 + (flexible ? 1 : 0))
  const body = Buffer.from(line.hex, 'hex')
  header.writeInt32BE(header.length - 4 + body.length, 0)
  header.writeInt16BE(api.key, 4)
  header.writeInt16BE(line.version, 6)
  header.writeInt32BE(CORRELATION_ID, 8)
  header.writeInt16BE(-1, 12)
  return Buffer.concat([header, body])
}

describe('golden requests', () => {
  test.each(['empty', 'defaults', 'typical', 'edge', 'mixed'])(
    '%s: each gets a response',
    async (profile) => {
      const lines = readGoldenLines('wire').filter(
        (line) => line.kind === 'request' && (line.profile ?? 'defaults') === profile,
      )
      const wrong: string[] = []
      let requested = 0
      for (const line of lines) {
        const range = served.find(({ api }) => api.key === line.key)
        if (range === undefined || line.version < range.min || line.version > range.max) continue
        requested++
        const problem = await checkGoldenRequest(line, range.api).catch((error: unknown) => String(error))
        if (problem !== null) wrong.push(`${line.api} ${line.version}: ${problem}`)
        if (broker.process.exitCode !== null)
          throw new Error(`${wrong.join('\n')}\nthe broker died: ${broker.errors()}`)
      }
      expect(requested).toBeGreaterThan(20)
      expect(wrong).toEqual([])
    },
  )
})

test('no request failed with an internal error', () => {
  expect(broker.errors()).not.toContain('Request failed with an internal error')
})
