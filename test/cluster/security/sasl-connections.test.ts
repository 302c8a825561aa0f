/** What a connection to a SASL listener may do before, during and after its login. */
import { setTimeout as sleep } from 'node:timers/promises'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { errorCode } from '../../../src/protocol/errors.ts'
import { encodeRequest } from '../../../src/protocol/header.ts'
import { apiVersions } from '../../../src/protocol/messages/api-versions.ts'
import { apiByKey } from '../../../src/protocol/messages/index.ts'
import { listGroups } from '../../../src/protocol/messages/list-groups.ts'
import { metadata } from '../../../src/protocol/messages/metadata.ts'
import { produce } from '../../../src/protocol/messages/produce.ts'
import { saslAuthenticate } from '../../../src/protocol/messages/sasl-authenticate.ts'
import { saslHandshake } from '../../../src/protocol/messages/sasl-handshake.ts'
import { type BrokerProcess, startBroker } from '../support/broker-process.ts'
import { ConnectionClosed, RawConnection } from '../support/raw-connection.ts'
import { batchesOf, batchOf, createTopic, produceTo } from '../support/raw-requests.ts'

const LIFETIME_MS = 3_000
const JAAS =
  'org.apache.kafka.common.security.plain.PlainLoginModule required username="alice" password="a-secret" user_alice="a-secret" user_bob="b-secret";'

let broker: BrokerProcess
beforeAll(async () => {
  broker = await startBroker({
    settings: {
      'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
      'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256',
      'listener.name.plaintext.plain.sasl.jaas.config': JAAS,
      'listener.name.plaintext.plain.connections.max.reauth.ms': String(LIFETIME_MS),
    },
  })
})
afterAll(() => broker.close())

const token = (user: string, password: string) => Buffer.from(`\0${user}\0${password}`)

function framed(bytes: Buffer, sizeBytes = bytes.length): Buffer {
  const size = Buffer.alloc(4)
  size.writeInt32BE(sizeBytes)
  return Buffer.concat([size, bytes])
}

async function logIn(connection: RawConnection, user = 'alice', password = 'a-secret') {
  expect((await connection.request(saslHandshake, 1, { mechanism: 'PLAIN' })).errorCode).toBe(0)
  return connection.request(saslAuthenticate, 2, { authBytes: token(user, password) })
}

async function loggedIn(): Promise<RawConnection> {
  const connection = await RawConnection.open(broker.port)
  expect(await logIn(connection)).toMatchObject({ errorCode: 0, sessionLifetimeMs: BigInt(LIFETIME_MS) })
  return connection
}

const serves = async (connection: RawConnection) =>
  expect((await connection.request(metadata, 9, { topics: [] })).brokers).toHaveLength(1)

describe('before authentication', () => {
  it('closes the connection for every API but ApiVersions and SaslHandshake', async () => {
    const probe = await RawConnection.open(broker.port)
    const { apiKeys } = await probe.request(apiVersions, 0, {})
    probe.close()
    const others = apiKeys.filter(({ apiKey }) => ![apiVersions.key, saslHandshake.key].includes(apiKey))
    expect(others.length).toBeGreaterThan(50)
    for (const { apiKey, maxVersion } of others) {
      const connection = await RawConnection.open(broker.port)
      const header = Buffer.alloc(11)
      header.writeInt16BE(apiKey)
      header.writeInt16BE(maxVersion, 2)
      connection.write(framed(header))
      await expect(connection.frame(), apiByKey(apiKey)?.name).rejects.toThrow(ConnectionClosed)
    }
    await expect.poll(broker.errors).toContain('the client sent Produce before it authenticated')
    expect(broker.errors()).not.toContain('malformed')
  })

  it.each([
    ['no login', []],
    ['a handshake', [encodeRequest(saslHandshake, 1, 1, 'c', { mechanism: 'PLAIN' })]],
    [
      'a wrong password',
      [
        encodeRequest(saslHandshake, 1, 1, 'c', { mechanism: 'PLAIN' }),
        encodeRequest(saslAuthenticate, 1, 2, 'c', { authBytes: token('alice', 'wrong') }),
      ],
    ],
  ])('drops a Produce request that is pipelined behind %s', async (name, before) => {
    const topic = name.replaceAll(' ', '-')
    const owner = await loggedIn()
    await createTopic(owner, topic)
    const partitionData = [{ index: 0, records: batchOf(['smuggled']) }]
    const request = encodeRequest(produce, 8, 3, 'c', {
      acks: 0,
      timeoutMs: 1,
      topicData: [{ name: topic, partitionData }],
    })
    const intruder = await RawConnection.open(broker.port)
    intruder.write(Buffer.concat([...before.flat(), ...request]))
    await intruder.closed
    expect((await produceTo(owner, topic, batchOf(['first']))).baseOffset).toBe(0n)
    expect(await batchesOf(owner, topic)).toHaveLength(1)
    owner.close()
  })

  it('closes as soon as a frame declares more than sasl.server.max.receive.size, but not after a login', async () => {
    const stranger = await RawConnection.open(broker.port)
    stranger.write(framed(Buffer.alloc(0), 524_289))
    await stranger.closed
    const client = await loggedIn()
    await createTopic(client, 'large')
    expect((await produceTo(client, 'large', batchOf(['x'.repeat(600_000)]))).errorCode).toBe(0)
    client.close()
  })

  it('reports ILLEGAL_SASL_STATE for a request in the middle of a login, and closes', async () => {
    const connection = await RawConnection.open(broker.port)
    await connection.request(saslHandshake, 1, { mechanism: 'PLAIN' })
    expect(await connection.request(metadata, 1, { topics: [{ name: 't' }] })).toMatchObject({
      brokers: [],
      topics: [{ name: 't', errorCode: errorCode.ILLEGAL_SASL_STATE }],
    })
    await connection.closed
  })

  it('lists the mechanisms to a client that requests another, and closes', async () => {
    const connection = await RawConnection.open(broker.port)
    expect(await connection.request(saslHandshake, 1, { mechanism: 'GSSAPI' })).toMatchObject({
      errorCode: errorCode.UNSUPPORTED_SASL_MECHANISM,
      mechanisms: ['PLAIN', 'SCRAM-SHA-256'],
    })
    await connection.closed
  })
})

describe('SaslHandshake version 0', () => {
  it('takes the token as a bare frame', async () => {
    const connection = await RawConnection.open(broker.port)
    await connection.request(saslHandshake, 0, { mechanism: 'PLAIN' })
    connection.write(framed(token('alice', 'a-secret')))
    expect(await connection.frame()).toHaveLength(0)
    await serves(connection)
    connection.close()
  })

  it('closes after a wrong password', async () => {
    const connection = await RawConnection.open(broker.port)
    await connection.request(saslHandshake, 0, { mechanism: 'PLAIN' })
    connection.write(framed(token('alice', 'wrong')))
    await expect(connection.frame()).rejects.toThrow(ConnectionClosed)
  })
})

describe.concurrent('a session', () => {
  it('ends at the first request after its lifetime, unless it is renewed', async () => {
    const [expiring, renewed] = await Promise.all([loggedIn(), loggedIn()])
    await sleep(LIFETIME_MS + 50)
    expect((await logIn(renewed)).errorCode).toBe(0)
    await serves(renewed)
    await expect(expiring.request(listGroups, 0, {})).rejects.toThrow(ConnectionClosed)
    renewed.close()
  })

  it('serves requests in the middle of a re-authentication', async () => {
    const connection = await loggedIn()
    await connection.request(saslHandshake, 1, { mechanism: 'PLAIN' })
    await serves(connection)
    const response = await connection.request(saslAuthenticate, 2, { authBytes: token('alice', 'a-secret') })
    expect(response.errorCode).toBe(0)
    connection.close()
  })

  it('cannot change its principal', async () => {
    const connection = await loggedIn()
    expect(await logIn(connection, 'bob', 'b-secret')).toMatchObject({
      errorCode: errorCode.SASL_AUTHENTICATION_FAILED,
      errorMessage: 'Cannot change principals during re-authentication from User.alice: User.bob',
    })
    await connection.closed
  })

  it('refuses a token without a handshake, and stays open', async () => {
    const connection = await loggedIn()
    const response = await connection.request(saslAuthenticate, 2, { authBytes: token('bob', 'b-secret') })
    expect(response.errorCode).toBe(errorCode.ILLEGAL_SASL_STATE)
    await serves(connection)
    connection.close()
  })
})

it('audits changes with their principal, and logs no password', async () => {
  const connection = await loggedIn()
  await createTopic(connection, 'audited')
  connection.close()
  const entry = () =>
    broker
      .errors()
      .split('\n')
      .find((line) => line.includes('"audit"') && line.includes('topic audited')) ?? '{}'
  await expect
    .poll(() => JSON.parse(entry()))
    .toMatchObject({ audit: 'change', principal: 'User:alice', api: 'CreateTopics', result: 'NONE' })
  expect(broker.errors()).not.toMatch(/[ab]-secret/)
})
