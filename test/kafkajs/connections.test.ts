import { connect, Socket } from 'node:net'
import { Duplex } from 'node:stream'
import { describe, expect, it } from 'vitest'
import { loginOptionsOf } from '../../src/kafkajs/connections/sasl.ts'
import { IdentityProvider } from '../security/sasl/identity-provider.ts'
import { memberOf, once, retryOf, topicWith } from './support/consumers.ts'
import { compare, outcomeOf, runOn, runOnBoth, until } from './support/differential.ts'

/** Connects, and makes one call. */
function attempt({ kafka }, config) {
  const admin = kafka({ retry: retryOf(1), ...config }).admin()
  return outcomeOf(() => admin.connect().then(admin.listTopics))
}

const typesOf = (object) =>
  Object.fromEntries(Object.entries(object).map(([name, value]) => [name, typeof value]))

describe.concurrent('connect', () => {
  it.for(['producer', 'consumer', 'admin'])('of a %s rejects after its retries', async (role) => {
    const { error } = await compare(async ({ kafka }) => {
      const socketFactory = () =>
        new Socket().destroy(Object.assign(new Error('refused'), { code: 'ECONNREFUSED' }))
      return outcomeOf(kafka({ socketFactory, retry: retryOf(2) })[role]({ groupId: 'g' }).connect)
    })
    expect(error).toMatchObject({
      name: 'KafkaJSNumberOfRetriesExceeded',
      retryCount: 2,
      cause: { code: 'ECONNREFUSED' },
    })
  })

  it('refuses invalid brokers', () =>
    compare((stage) =>
      Promise.all(
        [undefined, [], [''], [1], () => [], async () => null].map((brokers) => attempt(stage, { brokers })),
      ),
    ))

  it('retries a function for the brokers that throws, unlike kafkajs', async () => {
    const results = await runOnBoth((stage) =>
      attempt(stage, { brokers: () => Promise.reject(new Error('down')) }),
    )
    expect(results.replacement.error).toMatchObject({ retryCount: 1, cause: results.kafkajs.error })
  })

  it('calls the function for the brokers again after a failure', async () => {
    const result = await compare(async (stage) => {
      let calls = 0
      const brokers = async () => (calls++ === 0 ? ['silent:1'] : stage.brokers)
      const socketFactory = ({ host, port, onConnect }) =>
        host === 'silent' ? new Socket() : connect(port, host, onConnect)
      return [await attempt(stage, { brokers, socketFactory, connectionTimeout: 2_000 }), calls]
    }, {})
    expect(result).toEqual([{ value: [] }, 2])
  })

  it('ends with disconnect', () =>
    runOn('replacement', async ({ kafka, logs }) => {
      const retry = { retries: Infinity, initialRetryTime: 600_000, maxRetryTime: 600_000 }
      const admin = kafka({ socketFactory: () => new Socket(), connectionTimeout: 1, retry }).admin()
      const connecting = outcomeOf(admin.connect)
      await until(() => logs.length)
      await admin.disconnect()
      expect((await connecting).error.retriable).toBe(false)
      expect(logs).toMatchObject([{ namespace: 'Connection', label: 'ERROR', log: { clientId: 'kafkajs' } }])
    }))
})

describe.concurrent('sockets', () => {
  it.for([undefined, { own: 1 }])('come from the factory, which is responsible for ssl: %j', (ssl) =>
    compare(async (stage) => {
      let received: unknown
      const socketFactory = ({ port, ...target }) => {
        received = target
        const socket = connect(port, target.host, target.onConnect)
        const tunnel = new Duplex({
          read() {},
          write: (chunk, _, done) => socket.write(chunk, done),
          final: (done) => socket.end(done),
        })
        socket
          .on('data', (chunk) => tunnel.push(chunk))
          .on('close', () => tunnel.push(null))
          .on('error', (error) => tunnel.destroy(error))
        return Object.assign(tunnel, { unref() {} })
      }
      return [await attempt(stage, { socketFactory, ssl }), received]
    }, {}),
  )

  it('take the options of tls.connect', async () => {
    const outcomes = await compare(
      async (stage) => {
        const { ca } = stage.cluster.clientOptions().ssl
        const settings = [
          { ca: [Buffer.from(ca)] },
          { rejectUnauthorized: false },
          { ca, servername: 'other', checkServerIdentity() {} },
          { ca, servername: 'other' },
          true,
        ]
        return Promise.all(settings.map((ssl) => attempt(stage, { ssl })))
      },
      { tls: true },
    )
    expect(outcomes.map(({ error }) => error !== undefined)).toEqual([false, false, false, true, true])
  })

  it('warn once of rejectUnauthorized: false', () =>
    runOn(
      'replacement',
      async (stage) => {
        const kafka = stage.kafka({ ssl: { rejectUnauthorized: false } })
        await Promise.all([kafka.admin().connect(), kafka.admin().connect(), attempt(stage, {})])
        expect(stage.logs).toMatchObject([
          { label: 'WARN', log: { message: expect.stringContaining('rejectUnauthorized') } },
        ])
      },
      { tls: true },
    ))
})

describe.concurrent('SASL', () => {
  const USERS = { users: { ada: 'secret' } }
  const ada = { username: 'ada', password: 'secret' }
  // Each library gets a copy, because kafkajs adds its own `authenticationProvider`, which the replacement would then call.
  const logIn = (settings, options = USERS) =>
    compare((stage) => Promise.all(settings.map((sasl) => attempt(stage, { sasl: { ...sasl } }))), options)

  it('takes mechanisms in any case', async () => {
    const settings = ['PLAIN', 'Scram-Sha-256', 'scram-sha-512'].map((mechanism) => ({
      mechanism,
      ...ada,
      authorizationIdentity: 'ada',
    }))
    expect(await logIn(settings)).toEqual(Array(3).fill({ value: [] }))
  })

  it('refuses the same logins', async () => {
    const outcomes = await logIn([
      ...['plain', 'scram-sha-256'].flatMap((mechanism) => [
        { mechanism, ...ada, password: 'wrong' },
        { mechanism, username: 'ada' },
        { mechanism, ...ada, username: null },
      ]),
      { mechanism: 'plain', ...ada, authorizationIdentity: 'other' },
      { mechanism: 'gssapi' },
      { mechanism: 'aws', authorizationIdentity: 'i', accessKeyId: 'k', secretAccessKey: 's' },
    ])
    expect(outcomes.filter(({ error }) => error === undefined)).toEqual([])
  })

  it.for(['secret', 'wrong', null])('runs an authenticationProvider with the password %s', (password) =>
    compare(async (stage) => {
      let seen: unknown
      const authenticationProvider = ({ port, ...context }) => ({
        async authenticate() {
          const bytes = Buffer.from(`size\0ada\0${password.trim()}`)
          bytes.writeInt32BE(bytes.length - 4)
          const response = { decode: async (raw) => [...raw], parse: (decoded) => ({ decoded }) }
          seen = [
            context,
            typeof port,
            await context.saslAuthenticate({ request: { encode: async () => bytes }, response }),
          ]
        },
      })
      return [await attempt(stage, { sasl: { mechanism: 'plain', authenticationProvider } }), seen]
    }, USERS),
  )

  it('restarts a consumer although its provider fails meanwhile, unlike kafkajs', async () => {
    const results = await runOnBoth(async (stage) => {
      const fail = () => Promise.reject(new Error('down'))
      const failOnce = once(fail)
      let hasCrashed = false
      const authenticationProvider = ({ saslAuthenticate }) => ({
        async authenticate() {
          if (hasCrashed) await failOnce()
          await saslAuthenticate({ request: { encode: () => Buffer.from('\0\0\0\x0b\0ada\0secret') } })
        },
      })
      const kafka = stage.kafka({ sasl: { mechanism: 'plain', authenticationProvider } })
      const member = await memberOf(stage, await topicWith(stage, [1]), { kafka, retry: retryOf(0) })
      member.consumer.on(member.consumer.events.CRASH, () => {
        hasCrashed = true
      })
      await member.run(once(fail))
      await until(
        () => member.offsets.length === 2 || member.payloads('CRASH').some(({ restart }) => !restart),
      )
      return member.offsets
    }, USERS)
    expect(results).toEqual({ kafkajs: [0], replacement: [0, 0] })
  })

  it('logs in with the token of an oauthBearerProvider', async ({ onTestFinished }) => {
    const provider = await IdentityProvider.start()
    onTestFinished(() => provider.close())
    const providers = [
      async () => ({ value: await provider.token(), extensions: { logicalCluster: 'a' } }),
      async () => ({}),
      () => Promise.reject(new RangeError('down')),
      undefined,
    ]
    const outcomes = await logIn(
      providers.map((oauthBearerProvider) => ({ mechanism: 'oauthbearer', oauthBearerProvider })),
      {
        ...USERS,
        configs: { ...provider.brokerConfigs, 'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-512,OAUTHBEARER' },
      },
    )
    expect(outcomes[0]).toEqual({ value: [] })
  })

  it.for([undefined, 'token'])(
    'sends the same message for aws, with the session token %s',
    async (sessionToken) => {
      const { request } = await import('kafkajs/src/protocol/sasl/awsIam/index.js')
      const sasl = {
        mechanism: 'aws',
        authorizationIdentity: 'i',
        accessKeyId: 'k',
        secretAccessKey: 's',
        sessionToken,
      }
      const sent = []
      await loginOptionsOf(sasl).customSasl.authenticate({ exchange: (bytes) => sent.push(bytes) })
      expect(sent).toEqual([(await request(sasl).encode()).subarray(4)])
      expect(() => loginOptionsOf({ mechanism: 'aws' })).toThrow('needs authorizationIdentity')
    },
  )

  it('logs in again within the reauthenticationThreshold', async () => {
    const connectionCount = await compare(
      async ({ kafka }) => {
        const admin = kafka({
          sasl: { mechanism: 'plain', ...ada },
          reauthenticationThreshold: 1_500,
          authenticationTimeout: 5_000,
        }).admin()
        const names = []
        admin.on(admin.events.REQUEST, ({ payload }) => names.push(payload.apiName))
        const count = (api) => names.filter((name) => name === api).length
        await until(async () => (await admin.listTopics()) && count('SaslAuthenticate') >= 2)
        return count('ApiVersions')
      },
      { ...USERS, configs: { 'connections.max.reauth.ms': 4_000 } },
    )
    expect(connectionCount).toBe(1)
  })
})

describe.concurrent('events', () => {
  it('describe a request', () =>
    compare(
      async ({ kafka }) => {
        const consumer = kafka({ clientId: 'mine' }).consumer({ groupId: 'g' })
        const events = []
        consumer.on(consumer.events.REQUEST, (event) => events.push(event))
        await consumer.connect()
        await consumer.subscribe({ topic: 't' })
        await consumer.describeGroup()
        const { payload, ...event } = events.find(({ payload }) => payload.apiKey === 10)
        expect(Math.abs(payload.sentAt + payload.duration - event.timestamp)).toBeLessThan(1_000)
        return [
          typesOf(event),
          event.type,
          typesOf(payload),
          payload.apiName,
          payload.clientId,
          events[1].id > events[0].id,
        ]
      },
      { topics: ['t'] },
    ))

  it.for([undefined, false])(
    'report a timeout, with enforceRequestTimeout %s',
    async (enforceRequestTimeout) => {
      const [error] = await compare(async ({ kafka, cluster }) => {
        const admin = kafka({ requestTimeout: 1_500, enforceRequestTimeout, retry: retryOf(0) }).admin()
        await until(async () => (await outcomeOf(admin.listGroups)).value)
        const timeouts = []
        admin.on(admin.events.REQUEST_TIMEOUT, ({ payload }) => timeouts.push(typesOf(payload)))
        cluster.delay('Metadata', { ms: enforceRequestTimeout === false ? 1_700 : 30_000, times: 1 })
        const { error } = await outcomeOf(admin.listGroups)
        return [error?.cause ?? error, timeouts]
      }, {})
      expect(error?.name).toBe(enforceRequestTimeout === false ? undefined : 'KafkaJSRequestTimeoutError')
    },
  )

  it('reach each listener until it is removed, and log its failure', () =>
    compare(async ({ kafka, logs }) => {
      const admin = kafka().admin()
      const calls = []
      const listener = ({ type }) => calls.push(type)
      admin.on('admin.connect', () => Promise.reject(new Error('failed')))
      admin.on('admin.connect', listener)
      const remove = admin.on('admin.connect', listener)
      await admin.connect()
      remove()
      await admin.connect()
      await until(() => logs.length === 2)
      return [calls, logs.map(({ namespace, label, log }) => [namespace, label, log.eventName])]
    }))
})
