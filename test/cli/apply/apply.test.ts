/** `sluice apply` and `sluice export`: plans, round trips, and the guards against lost data and lost access. */

import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { execute, validate } from '../../../src/cli/apply/execution.ts'
import { batchItem } from '../../../src/cli/apply/section.ts'
import { ClientError } from '../../../src/client/index.ts'
import { Admin } from '../../../src/client/internal.ts'
import { startSimulation } from '../../../src/embedded/start-simulation.ts'
import { sluiceIn, streamOf } from '../simulated-terminal.ts'
import { AUTHORIZER, applyIn, exportOf, PASSWORD, planIn, SHOP } from './support.ts'

const topicsOf = async (world) =>
  JSON.parse((await sluiceIn(world, 'topic list --internal -o json')).output).map(({ topic }) => topic)

it('shows a plan, executes it only with --execute, and then has nothing to change', async () => {
  await using world = await startSimulation({ configs: AUTHORIZER })
  const plan = [
    'create topic orders: partitions=3, retention.ms=604800000, cleanup.policy=compact,delete',
    'create user zoë: password for SCRAM-SHA-256, SCRAM-SHA-512',
    'create quota user zoë: producer_byte_rate=10000000',
    'create acl User:zoë: ALLOW User:zoë READ on Topic:LITERAL:orders from *',
    'create acl User:zoë: ALLOW User:zoë DESCRIBE on Topic:LITERAL:orders from *',
    'create acl User:zoë: ALLOW User:zoë READ on Group:LITERAL:billing from *',
  ]
  expect((await applyIn(world, SHOP)).errors).toContain('repeat the command with --execute')
  expect(await planIn(world, SHOP)).toEqual(plan)

  const applied = await applyIn(world, SHOP, '--execute')
  expect(applied).toMatchObject({
    exitCode: 0,
    errors: expect.stringMatching(/^To undo.*\nApplied 6 changes.\n$/s),
  })
  expect(applied.output).not.toContain('hunter2')
  expect(await applyIn(world, SHOP, '--execute --prune')).toMatchObject({
    output: '',
    errors: 'Nothing to change.\n',
  })
  expect(await exportOf(world)).toBe(`topics:
  - name: orders
    partitions: 3
    replicationFactor: 1
    configs:
      cleanup.policy: compact,delete
      retention.ms: 604800000
users:
  - name: zoë
    mechanisms: [SCRAM-SHA-256, SCRAM-SHA-512]
quotas:
  - user: zoë
    produce: 10000000
acls:
  - principal: User:zoë
    topic: orders
    operations: [describe, read]
  - principal: User:zoë
    group: billing
    operations: [read]
...
`)
})

it('exports unusual names and values so that applying them changes nothing, and copies them to another cluster', async () => {
  const configs = {
    'retention.ms': '9223372036854775807',
    'min.cleanable.dirty.ratio': '0.0001',
    'cleanup.policy': '',
    preallocate: ' TRUE',
  }
  const topics = ['null', '007', '1e3', 'no', '-', '...'].map((name) => ({ name, configs }))
  await using world = await startSimulation({ topics, configs: AUTHORIZER })
  const admin = new Admin(world.client())
  const names = ['~', '*x', 'a: b # c', '"', '<<', '<default>', 'a\n...\nb', '\x1b[31m\x9b', '6e+8', '😀']
  const acl = { resourceType: 'group', operation: 'READ' }
  await world.settled(
    admin.createAcls(
      names.map((name) => ({
        ...acl,
        principal: `User:${name}`,
        resourceName: name.replace('*', '&'),
        host: '::1',
      })),
    ),
  )
  await world.settled(
    admin.alterQuotas([
      ...names.map((user) => ({ entity: { user, clientId: null }, values: { request_percentage: 1e-7 } })),
      { entity: { ip: '::1' }, values: { connection_creation_rate: 5 } },
      { entity: { user: null }, values: { consumer_byte_rate: 2 ** 63 } },
    ]),
  )

  await using other = await startSimulation({ configs: AUTHORIZER })
  await planIn(other, await exportOf(world), '--execute')
  expect(await exportOf(other)).toBe((await exportOf(world)).replaceAll('host: ::1', 'host: 0:0:0:0:0:0:0:1'))

  // The file would refuse to create these.
  await world.settled(
    admin.createAcls([
      { ...acl, principal: 'Role:a ', resourceName: '*', patternType: 'prefixed', host: 'example.com' },
      {
        ...acl,
        principal: 'User:a',
        resourceType: 'cluster',
        resourceName: 'kafka-cluster',
        patternType: 'prefixed',
      },
    ]),
  )
  await world.settled(admin.alterQuotas([{ entity: { user: 'User:a' }, values: { request_percentage: 1 } }]))
  await sluiceIn(world, 'user create User:b --mechanism SCRAM-SHA-512', streamOf('secret'))
  for (const format of ['yaml', 'json']) {
    const file = await exportOf(world, `-o ${format}`)
    expect(file).not.toMatch(/[^\P{Cc}\n]/u)
    expect(await planIn(world, file, '--prune --reset-passwords')).toEqual([])
  }
})

it('exports chosen sections, and no ACLs without an authorizer', async () => {
  await using world = await startSimulation()
  expect(await exportOf(world)).toBe('topics: []\nusers: []\nquotas: []\n...\n')
  expect(await exportOf(world, 'quotas')).toBe('quotas: []\n...\n')
  await expect(exportOf(world, 'acls')).rejects.toThrow('the cluster has no authorizer')
  expect((await applyIn(world, SHOP, '--execute')).errors).toContain('the cluster has no authorizer')
  expect(await topicsOf(world)).toEqual([])

  const example = readFileSync(new URL('../../../examples/cluster.yaml', import.meta.url))
  expect(await planIn(world, example, '--execute')).toHaveLength(3)
})

it('prints no export if it may not read a section', async () => {
  await using world = await startSimulation({ configs: { 'authorizer.class.name': 'StandardAuthorizer' } })
  expect(await sluiceIn(world, 'export')).toMatchObject({ output: '', exitCode: 1 })
})

it('removes only with --prune, only in the sections of the file, and warns before records can go', async () => {
  await using world = await startSimulation({ configs: AUTHORIZER })
  await planIn(world, SHOP, '--execute')
  await sluiceIn(world, 'topic alter orders --set leader.replication.throttled.replicas=*')
  await sluiceIn(world, 'user create root', streamOf('secret'))
  const smaller = `{
    "topics": [{ "name": "orders", "partitions": 4, "configs": { "retention.ms": "1d" } }],
    "users": [],
    "acls": [{ "principal": "zoë", "topic": "orders", "roles": "consumer" }]
  }`
  const updates = [
    'update topic orders: partitions: 3 -> 4',
    'update topic orders: retention.ms: 604800000 -> 86400000',
  ]
  expect(await planIn(world, smaller)).toEqual(updates)
  expect(await planIn(world, smaller, '--prune')).toEqual([
    ...updates,
    'delete user zoë: password for SCRAM-SHA-256, SCRAM-SHA-512',
    'delete acl User:zoë: ALLOW User:zoë READ on Group:LITERAL:billing from *',
  ])

  const { errors } = await applyIn(world, smaller, '--prune --execute')
  for (const warning of [
    'user root stays',
    'retention changes from 7 d to 24 h',
    'topic orders keeps cleanup.policy=compact,delete',
  ])
    expect(errors).toContain(warning)
  expect(JSON.parse(await exportOf(world, '-o json'))).toMatchObject({
    topics: [{ partitions: 4 }],
    users: [{ name: 'root' }],
    quotas: [{ user: 'zoë' }],
    acls: [{ topic: 'orders' }],
  })
  expect(
    (await applyIn(world, 'topics: [{ name: orders, configs: { retention.ms: -1 } }]')).errors,
  ).not.toContain('Warning')
  expect(await planIn(world, 'quotas: []\n...', '--prune --execute')).toHaveLength(1)
  expect(await exportOf(world, 'quotas')).toBe('quotas: []\n...\n')
})

it('resets no config whose default could remove records, unless the file has the new value', async () => {
  const kept = { 'cleanup.policy': 'compact', 'retention.ms': -1, 'retention.bytes': -1 }
  const topics = [{ name: 'a', configs: { ...kept, 'max.message.bytes': 500 } }]
  await using world = await startSimulation({ topics })

  expect(await planIn(world, '{ topics: [{ name: a }] }', '--prune --execute')).toEqual([
    'update topic a: max.message.bytes: 500 -> default',
  ])
  expect(JSON.parse(await exportOf(world, '-o json')).topics[0].configs).toEqual(kept)
  const explicit = '{ topics: [{ name: a, configs: { cleanup.policy: delete, retention.ms: 7d } }] }'
  expect((await applyIn(world, explicit, '--prune --execute')).errors).toContain(
    'retention changes from unlimited to 7 d',
  )
})

it('deletes a topic only when its name is confirmed, and never an internal or a service topic', async () => {
  await using world = await startSimulation({ topics: ['a', 'b', 'c', '_schemas', 'connect-offsets'] })
  await sluiceIn(world, 'group reset team -t a --to 0 --execute')
  const kept = ['__consumer_offsets', '_schemas', 'connect-offsets']
  const none = 'topics: []\n...\n'
  expect(await exportOf(world)).not.toMatch(/_schemas|offsets/)

  expect((await applyIn(world, none, '--prune --execute')).errors).toContain('add --delete-topic a')
  expect((await applyIn(world, none, '--execute --delete-topic a')).errors).toContain('needs --prune')
  await applyIn(world, none, '--prune --delete-topic a')
  expect(await topicsOf(world)).toHaveLength(6)

  const flags = `--prune --execute -o json ${['a', ...kept].map((name) => `--delete-topic ${name}`).join(' ')}`
  expect(JSON.parse((await applyIn(world, none, flags)).output)).toMatchObject([
    { name: 'a', executed: true },
    { name: 'b', executed: false },
    { name: 'c', executed: false },
  ])
  await applyIn(world, none, '--prune --execute', { outputIsTerminal: true, readLine: async () => 'c' })
  expect(await topicsOf(world)).toEqual([...kept, 'b'].sort())
})

it('prunes nothing with a file that was cut off at any line', async () => {
  await using world = await startSimulation({ configs: AUTHORIZER })
  await planIn(world, SHOP, '--execute')
  const whole = await exportOf(world)
  for (const file of [whole, await exportOf(world, '-o json')])
    for (const { index } of file.matchAll(/^./gm))
      expect((await applyIn(world, file.slice(0, index), '--prune --execute')).exitCode).toBe(1)
  expect(await exportOf(world)).toBe(whole)
})

it('refuses fewer partitions, another replication factor and what the broker would refuse, and changes nothing', async () => {
  await using world = await startSimulation({ topics: [{ name: 'a', partitions: 2 }, 'b', 'c.d'] })
  const file = `topics:
  - name: fine
  - { name: a, partitions: 1 }
  - { name: b, replicationFactor: 2 }
  - { name: wide, replicationFactor: 2 }
  - { name: c_d }
  - { name: e, configs: { nonsense: 1 } }
quotas:
  - { ip: 10.0.0.1, produce: 1MB }
`
  const { errors, exitCode } = await applyIn(world, file, '--execute')
  expect([exitCode, ...errors.trim().split('\n')]).toEqual([
    1,
    'sluice: found 6 mistakes, and changed nothing',
    expect.stringMatching(/^c.yaml:3: .*cannot shrink to 1/),
    expect.stringMatching(/^c.yaml:4: .*sluice topic alter b --replication-factor 2/),
    expect.stringMatching(/^c.yaml:5: .*INVALID_REPLICATION_FACTOR/),
    expect.stringMatching(/^c.yaml:6: .*collides/),
    expect.stringMatching(/^c.yaml:7: .*Unknown topic config name/),
    expect.stringMatching(/^c.yaml:9: .*producer_byte_rate/),
  ])
  expect(await topicsOf(world)).toEqual(['a', 'b', 'c.d'])
})

it('sees no new replication factor in a reassignment', async () => {
  await using world = await startSimulation({ nodes: 3, topics: [{ name: 'a', replicationFactor: 1 }] })
  await sluiceIn(world, 'partition reassign a --to 1 --exactly --execute')
  const file = await exportOf(world)
  await world.kill(3)
  await sluiceIn(world, 'partition reassign a --to 3 --exactly --execute --no-wait')
  expect(JSON.parse((await sluiceIn(world, 'topic list -o json')).output)).toMatchObject([{ replicas: 2 }])
  expect(await exportOf(world)).toBe(file)
  expect(await planIn(world, file)).toEqual([])
})

it('deletes nothing after a failure, says what it did, and continues when repeated', async () => {
  await using world = await startSimulation({ topics: ['old'], configs: AUTHORIZER })
  await sluiceIn(world, 'user create former', streamOf('secret'))
  const flags = '--prune --delete-topic old --execute -o json'
  world.fail('CreateAcls', { code: 'POLICY_VIOLATION', times: 1 })

  const { output, errors, exitCode } = await applyIn(world, SHOP, flags)
  expect([exitCode, errors]).toEqual([1, expect.stringContaining('Stopped after 3 of 8 changes')])
  expect(JSON.parse(output).map(({ executed }) => Number(executed))).toEqual([1, 1, 1, 0, 0, 0, 0, 0])
  expect(await planIn(world, SHOP, flags)).toHaveLength(5)
  expect(await planIn(world, SHOP, flags)).toEqual([])
})

it('keeps the rights that the caller and the brokers need', async () => {
  const configs = { 'authorizer.class.name': 'StandardAuthorizer', 'allow.everyone.if.no.acl.found': true }
  await using world = await startSimulation({ configs })
  const own = '{ principal: ANONYMOUS, cluster: true, operations: all }'
  const broker = '{ principal: node, cluster: true, operations: cluster-action }'
  const errorsOf = async (...acls) =>
    (await applyIn(world, `{ acls: [${acls}] }`, '--prune --execute')).errors

  // The first ACL on the cluster ends everyone else's access to it.
  expect(await errorsOf(broker)).toContain('you, User:ANONYMOUS, would lose ALTER')
  expect(await errorsOf(own, broker)).toMatch(/^To undo.*\nApplied 2 changes.\n$/s)
  expect(await errorsOf(broker)).toContain('would lose ALTER')
  const denial = '{ principal: "*", cluster: true, operations: alter, deny: true, host: 10.0.0.1 }'
  expect(await errorsOf(own, broker, denial)).toContain('would lose ALTER')
  expect(await errorsOf(own)).toContain('User:node would lose CLUSTER_ACTION')
})

it('looks a password up only to set it', async () => {
  await using world = await startSimulation()
  const file = `users:\n  - name: ada\n    password: ${PASSWORD}\n`
  const without = { environment: { SLUICE_BOOTSTRAP: 'node-1:9092' } }
  expect((await applyIn(world, file, '', without)).errors).toContain(
    'c.yaml:3: cannot read the password: the environment variable SECRET is not set',
  )
  await planIn(world, file, '--execute')
  expect((await applyIn(world, file, '', without)).errors).toBe('Nothing to change.\n')
})

const manyTopics = (count, configs) =>
  JSON.stringify({ topics: Array.from({ length: count }, (_, index) => ({ name: `t${index}`, configs })) })

it('validates and changes many topics in a few requests', async () => {
  await using world = await startSimulation()
  const creations = world.delay('CreateTopics', { ms: 1 })
  const alterations = world.delay('IncrementalAlterConfigs', { ms: 1 })
  for (const retention of ['7d', '8d']) {
    const { errors } = await applyIn(world, manyTopics(120, { 'retention.ms': retention }), '--execute')
    expect(errors).toContain('Applied 120 changes.')
  }
  expect(creations.count).toBeLessThan(10)
  expect(alterations.count).toBe(4)
})

it('knows which changes of a request were made if one fails', async () => {
  await using world = await startSimulation({ topics: ['t0', 't2'] })
  const alter = (admin, items, options) => admin.alterConfigs(items, options)
  const steps = ['t0', 't1', 't2'].map((name) => ({
    changes: [{ name }],
    ...batchItem(null, alter, { type: 'topic', name, set: { 'retention.ms': '1000' } }),
  }))
  const done = new Set()
  await expect(world.settled(execute(new Admin(world.client()), steps, done))).rejects.toThrow(
    /t1.*\nStopped after 2 of 3 changes/,
  )
  expect([...done]).toEqual([steps[0], steps[2]])
})

it('does not blame the file for an outage during the validation', async () => {
  const outage = new ClientError('TIMED_OUT', 'no response', true)
  const mistakes = []
  const source = { report: (message) => mistakes.push(message) }
  const step = { changes: [], ...batchItem(source, () => Promise.reject(outage), {}) }
  await expect(validate(null, [step])).rejects.toBe(outage)
  expect(mistakes).toEqual([])
})
