/** The CLI and the console give the same results and the same refusals for users, ACLs and quotas. */
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { runProgram } from '../../src/cli/program.ts'
import { Client } from '../../src/client/index.ts'
import { Cluster, createNodeClientWorld } from '../../src/client/internal.ts'
import { type StartedCluster, startCluster } from '../../src/embedded/testing.ts'
import { startConsole } from '../../src/services/console/console.ts'
import { capturingTerminal, streamOf } from '../cli/simulated-terminal.ts'
import { consoleClient } from '../services/console/support.ts'
import { serviceContext } from '../services/support.ts'

const MECHANISMS = ['scram-sha-256', 'scram-sha-512']
let cluster: StartedCluster
let client: Client
let service: Awaited<ReturnType<typeof startConsole>>
let api: Awaited<ReturnType<typeof consoleClient>>
let nameCount = 0

beforeAll(async () => {
  cluster = await startCluster({
    nodes: 3,
    users: { operator: 'operator' },
    acls: [{ user: 'operator', allow: ['ALL'], cluster: true }],
    configs: { 'connection.failed.authentication.delay.ms': 0 },
  })
  client = new Client({ bootstrap: cluster.bootstrap, sasl: cluster.clientOptions().sasl })
  service = await startConsole(serviceContext(cluster))
  api = await consoleClient(service.url)
  await api.logIn('operator', 'operator')
})

afterAll(async () => {
  for (const resource of [service, client, cluster]) await resource.close()
})

/** Standard input has the password `new`. */
async function sluice(words: string) {
  const profile = `bootstrap.servers=${cluster.bootstrap}\nsecurity.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\nsasl.username=operator\nsasl.password=operator`
  const { terminal, result } = capturingTerminal(
    words,
    { SLUICE_COMMAND_CONFIG: 'profile' },
    { readInput: () => streamOf('new') },
  )
  await runProgram({ terminal, world: { ...createNodeClientWorld(), readFile: () => Buffer.from(profile) } })
  return result()
}

/** Runs an operation through both, each on a name of its own that replaces `$`. */
async function outcomes({ words, endpoint, input, before = async (_name) => {}, state }) {
  const outcomeOf = async (execute) => {
    const name = `name-${nameCount++}`
    await before(name)
    const refusal = await execute((text) => text.replaceAll('$', name))
    return JSON.parse(JSON.stringify({ refusal, state: await state(name) }).replaceAll(name, '$'))
  }
  return {
    cli: await outcomeOf(async (named) => {
      const { exitCode, errors } = await sluice(named(words).replace(/^user (alter|delete) /, '$&--execute '))
      return exitCode === 0 ? null : /^(?:sluice:|.* is invalid\.) (.*?)(\.| \([A-Z_]+\))?$/m.exec(errors)[1]
    }),
    console: await outcomeOf(async (named) => {
      const { status, body } = await api.post(endpoint, JSON.parse(named(JSON.stringify(input))))
      // The console names the field where the CLI names the flag.
      return status === 200 ? null : body.message.replace(/^\w+_\w+: (.*)\.$/, '$1')
    }),
  }
}

async function expectFromBoth(operation, refusal: string | null, state) {
  const found = await outcomes(operation)
  expect(found.cli).toEqual({ refusal: refusal && expect.stringContaining(refusal), state })
  expect(found.console).toEqual(found.cli)
}

function connect(username, password, mechanism = 'scram-sha-512') {
  const own = new Cluster(createNodeClientWorld(), {
    bootstrap: cluster.bootstrap,
    sasl: { mechanism, username, password },
  })
  onTestFinished(() => own.close())
  return own
}

describe('users', () => {
  const withOld = (mechanisms) => (user) =>
    client.admin.setCredentials(
      mechanisms.map((mechanism) => ({ user, mechanism, password: 'old', iterations: 5_000 })),
    )
  /** The passwords that each mechanism accepts. */
  const state = async (user) => {
    const accepted = []
    for (const mechanism of MECHANISMS)
      for (const password of ['old', 'new'])
        if (
          await connect(user, password, mechanism)
            .refresh([])
            .catch(() => false)
        )
          accepted.push(`${mechanism.slice(-3)} ${password}`)
    return accepted
  }
  const ENDPOINTS = { create: 'user/create', alter: 'user/set', delete: 'user/delete' }

  it.each([
    ['create', '$', [], null, ['256 new', '512 new']],
    ['create', '$', ['scram-sha-256'], 'user $ already exists', ['256 old']],
    ['create', 'User:$', [], 'without "User:"', []],
    ['create', '$\u200b', [], 'an invisible character', []],
    ['alter', '$', MECHANISMS, null, ['256 new', '512 new']],
    ['alter', '$', ['scram-sha-256'], null, ['256 new']],
    ['alter', '$', [], 'user $ does not exist', []],
    ['delete', '$', MECHANISMS, null, []],
    ['delete', '$', [], 'user $ does not exist', []],
    ['delete', 'operator', [], 'you are logged in as operator', []],
  ])('%s %s, which has %j', (verb, user, mechanisms, refusal, expected) => {
    const operation = {
      words: `user ${verb} ${user}`,
      endpoint: ENDPOINTS[verb],
      input: { user, password: 'new' },
    }
    return expectFromBoth({ ...operation, before: withOld(mechanisms), state }, refusal, expected)
  })

  it.each(['delete', 'alter'])("refuses to %s the brokers' own user", (verb) => {
    const { username: user, password } = cluster.clientOptions().sasl
    const input = { user, password: 'new' }
    const operation = { words: `user ${verb} ${user}`, endpoint: ENDPOINTS[verb], input }
    const logIn = (mechanism) => connect(user, password, mechanism).refresh([])
    const count = async () => (await Promise.all(MECHANISMS.map(logIn))).length
    return expectFromBoth({ ...operation, state: count }, 'the brokers log in to each other as', 2)
  })

  it('changes the other mechanism too if the command names one', async () => {
    await withOld(['scram-sha-256'])('named')
    await sluice('user alter named --mechanism SCRAM-SHA-512 --execute')
    expect(await state('named')).toEqual(['256 new', '512 new'])
  })

  it('lists the connections on all nodes and the last use, and counts them before a deletion', async () => {
    for (const user of ['busy', 'unused']) await withOld(['scram-sha-512'])(user)
    const startMs = Date.now()
    const busy = connect('busy', 'old')
    const { brokers } = await busy.refresh([])
    const lane = busy.lane()
    const count = new Set(
      await Promise.all([null, ...brokers.map(({ nodeId }) => nodeId)].map((id) => busy.connection(id))),
    ).size
    await lane.connection(brokers[0].nodeId)

    const expected = [
      {
        user: 'busy',
        connections: count + 1,
        addresses: [expect.stringMatching(/127.0.0.1|::1/)],
        lastUseMs: expect.toSatisfy((ms) => ms >= startMs - 5),
      },
      { user: 'unused', connections: 0, addresses: [], lastUseMs: null },
    ]
    const own = (rows) => rows.filter(({ user }) => ['busy', 'unused'].includes(user))
    expect(own(JSON.parse((await sluice('user list -o json')).output))).toMatchObject(expected)
    expect(own((await api.get('users')).body.users)).toMatchObject(expected)
    const { output, errors } = await sluice('user list')
    expect(output).toMatch(new RegExp(`^busy +SCRAM-SHA-512 +${count + 1} +20\\S+Z +\\S+$`, 'm'))
    expect(errors).toContain('The running ones know it since 20')

    const { body: losses } = await api.get('user/losses', { user: 'busy' })
    expect(losses.at(-1)).toBe(`user busy loses ${count + 1} open connections`)
    expect((await sluice('user delete busy --dry-run')).errors).toBe(
      losses.map((loss) => `Warning: ${loss}\n`).join(''),
    )
  })

  it('does not call a user unused if a broker has not reported', async () => {
    await withOld(MECHANISMS)('unseen')
    cluster.fail('DescribeLogins', { code: 'UNKNOWN_SERVER_ERROR', times: 1 })
    const { users, notes } = (await api.get('users')).body
    expect(users.find(({ user }) => user === 'unseen').connections).toBeNull()
    expect(notes[0]).toMatch(/^Broker \d did not report/)
  })
})

describe('ACLs', () => {
  const state = async (name) =>
    (await client.admin.describeAcls())
      .filter(({ principal }) => principal.endsWith(name))
      .map(
        (acl) =>
          `${acl.principal} ${acl.permission} ${acl.operation} ${acl.patternType} ${acl.resourceName} ${acl.host}`,
      )
      .sort()
  const topic = (name) => ({ resources: [{ resourceType: 'Topic', name }] })
  const RULE = {
    principal: '$',
    ...topic('a'),
    operations: ['READ'],
    roles: [],
    isPrefix: false,
    isDeny: false,
    host: '*',
  }
  const PRODUCER = { operations: [], roles: ['producer'] }

  it.each([
    [
      '$ --topic a --operation read --prefix --deny',
      { isPrefix: true, isDeny: true },
      ['User:$ deny READ prefixed a *'],
    ],
    [
      '$ --topic a --operation read --host ::1',
      { host: '::1' },
      ['User:$ allow READ literal a 0:0:0:0:0:0:0:1'],
    ],
    [
      '$ --topic a --producer',
      PRODUCER,
      ['CREATE', 'DESCRIBE', 'WRITE'].map((name) => `User:$ allow ${name} literal a *`),
    ],
  ])('adds %s', (words, rule, expected) =>
    expectFromBoth(
      { words: `acl add ${words}`, endpoint: 'acls/create', input: { ...RULE, ...rule }, state },
      null,
      expected,
    ),
  )

  it.each([
    ['$ --topic a --operation read --host example.com', { host: 'example.com' }, 'is not an IP address'],
    ['$ --topic a --operation read --host 10.0.0.0/8', { host: '10.0.0.0/8' }, 'is not an IP address'],
    ['$ --topic * --operation read --prefix', { ...topic('*'), isPrefix: true }, 'is no prefix'],
    ['$ --topic a* --operation read', topic('a*'), 'is no pattern'],
    [
      '$ --group a* --operation read --deny',
      { resources: [{ resourceType: 'Group', name: 'a*' }], isDeny: true },
      'is no pattern',
    ],
    [
      '$ --transactional-id a*b --operation write --prefix',
      {
        resources: [{ resourceType: 'TransactionalId', name: 'a*b' }],
        operations: ['WRITE'],
        isPrefix: true,
      },
      'is no pattern',
    ],
    ['$* --topic a --operation read', { principal: '$*' }, 'name each user'],
    ['$ --topic a,b --operation read', topic('a,b'), 'no topic can be named a,b'],
    [
      '$ --topic a --operation cluster-action',
      { operations: ['CLUSTER_ACTION'] },
      'does not apply to a topic',
    ],
    ['$ --topic a', { operations: [] }, 'a topic needs an operation'],
    ['$ --topic a --producer --deny', { ...PRODUCER, isDeny: true }, 'a deny needs operations'],
    ['user:$ --topic a --operation read', { principal: 'user:$' }, 'as User:NAME'],
  ])('refuses %s', (words, rule, refusal) =>
    expectFromBoth(
      { words: `acl add ${words}`, endpoint: 'acls/create', input: { ...RULE, ...rule }, state },
      refusal,
      [],
    ),
  )

  it.each([
    ['example.com', null, []],
    ['*', 'no ACL matches', ['User:$ allow READ literal a example.com']],
  ])('removes an ACL that never matches, by the host %s', (host, refusal, expected) => {
    const acl = { operation: 'READ', resourceType: 'topic', resourceName: 'a', host: 'example.com' }
    const row = {
      principal: 'User:$',
      permission: 'ALLOW',
      operation: 'READ',
      resourceType: 'Topic',
      patternType: 'LITERAL',
      name: 'a',
      host,
    }
    const before = (name) => client.admin.createAcls([{ ...acl, principal: `User:${name}` }])
    const words = `acl remove $ --topic a --operation read --host ${host} --execute`
    return expectFromBoth({ words, endpoint: 'acl/delete', input: row, before, state }, refusal, expected)
  })

  it("lists a user's own ACLs and those for everyone, but none of a similar name", async () => {
    for (const user of ['ann', 'anna', '*']) await sluice(`acl add ${user} --group g --operation read`)
    const { body } = await api.get('acls', { user: 'ann' })
    expect(body.map(({ principal }) => principal)).toEqual(['User:*', 'User:ann'])
    expect(JSON.parse((await sluice('acl list ann -o json')).output)).toEqual(body)
  })
})

describe('quotas', () => {
  const state = async (user) => (await client.admin.describeQuotas({ user }))[0]?.values ?? {}

  it.each([
    ['$ --produce 10MB', '$', { producer_byte_rate: '10MB' }, null, { producer_byte_rate: 10_000_000 }],
    ['User:$ --request 12.5', 'User:$', { request_percentage: '12.5' }, null, { request_percentage: 12.5 }],
    ['$ --produce fast', '$', { producer_byte_rate: 'fast' }, 'expected bytes', {}],
    ['$ --request 1MB', '$', { request_percentage: '1MB' }, 'expected a positive number', {}],
    ['$ --connections 5', '$', { connection_creation_rate: '5' }, 'Invalid configuration key', {}],
    ['$', '$', {}, 'nothing to set', {}],
    ['* --produce 1MB', '*', { producer_byte_rate: '1MB' }, 'is no pattern in a quota', {}],
  ])('sets %s', (words, user, values, refusal, expected) => {
    const operation = {
      words: `quota set --user ${words}`,
      endpoint: 'quota/alter',
      input: { entity: { user }, values },
    }
    return expectFromBoth({ ...operation, state }, refusal, expected)
  })

  it.each([
    [{ producer_byte_rate: 1, consumer_byte_rate: 2 }, null],
    [{}, 'user $ has no such quota'],
  ])('removes %j', (values, refusal) => {
    const before = (user) => client.admin.alterQuotas([{ entity: { user }, values }])
    const operation = {
      words: 'quota remove --user $',
      endpoint: 'quota/remove',
      input: { entity: { user: '$' } },
    }
    return expectFromBoth({ ...operation, before, state }, refusal, {})
  })
})
