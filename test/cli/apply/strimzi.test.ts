/** Strimzi's KafkaTopic and KafkaUser. */
import { afterAll, beforeAll, expect, it } from 'vitest'
import { parse } from 'yaml'
import { type SimulatedCluster, startSimulation } from '../../../src/embedded/start-simulation.ts'
import { sluiceIn, streamOf } from '../simulated-terminal.ts'
import { AUTHORIZER, applyIn, planIn, rowsOf, SHOP } from './support.ts'

/** Its metadata is in line 3, and its spec in line 4. */
const resource =
  (kind: string) =>
  (spec: string, metadata = 'name: a') =>
    `apiVersion: kafka.strimzi.io/v1beta2\nkind: ${kind}\nmetadata: { ${metadata} }\nspec: { ${spec} }\n...\n`
const topic = resource('KafkaTopic')
const user = resource('KafkaUser')
const acls = (...rules: string[]) =>
  `authorization: { type: simple, acls: [${rules.map((rule) => `{ ${rule} }`)}] }`
const secret = (reference: string) =>
  `authentication: { type: scram-sha-512, password: { valueFrom: { secretKeyRef: { ${reference} } } } }`
const SCRAM = 'authentication: { type: scram-sha-512 }'

let world: SimulatedCluster
beforeAll(async () => {
  world = await startSimulation({ configs: AUTHORIZER })
  await planIn(world, SHOP, '--execute')
  await planIn(
    world,
    'quotas: [{ user: zoë, clientId: c, produce: 1 }, { defaultClientId: true, consume: 1MB }]',
    '--execute',
  )
})
afterAll(() => world[Symbol.asyncDispose]())

it("reads topics, also from kubectl's list", async () => {
  const first = topic('topicName: A_1, partitions: 2, replicas: 1, config: { retention.ms: 60000 }')
  const second = topic('config: null', 'name: b, uid: x, annotations: { strimzi.io/managed: "true" }')
  const plan = [
    'create topic A_1: partitions=2, replicationFactor=1, retention.ms=60000',
    'create topic b: null',
  ]
  expect(await planIn(world, `${first}---\n${second}`)).toEqual(plan)

  const items = [first, second].map((text) => ({ ...parse(text), status: { topicId: 'x' } }))
  expect(await planIn(world, JSON.stringify({ apiVersion: 'v1', kind: 'List', items }))).toEqual(plan)
})

it("gives a certificate's user the ACLs and quotas of the equivalent file", async () => {
  const rules = acls(
    'resource: { type: topic, name: t, patternType: prefix }, operations: [Read, DescribeConfigs]',
    'resource: { type: group, name: g, patternType: literal }, operation: Read, type: deny, host: 10.0.0.1',
    'resource: { type: cluster }, operations: [IdempotentWrite], type: allow',
    'resource: { type: transactionalId, name: "*" }, operations: [All]',
  )
  const quotas = 'producerByteRate: 1, consumerByteRate: 2, requestPercentage: 3, controllerMutationRate: 4.5'
  const equivalent = `
quotas: [{ user: CN=a, produce: 1, consume: 2, request: 3, mutations: 4.5 }]
acls:
  - { principal: CN=a, topic: t, prefix: true, operations: [read, describe-configs] }
  - { principal: CN=a, group: g, operations: read, deny: true, host: 10.0.0.1 }
  - { principal: CN=a, cluster: true, operations: idempotent-write }
  - { principal: CN=a, transactionalId: "*", operations: all }`
  expect(
    await planIn(world, user(`authentication: { type: tls-external }, ${rules}, quotas: { ${quotas} }`)),
  ).toEqual(await planIn(world, equivalent))
})

it.each([
  ['/mnt/a/password', SCRAM],
  ['/mnt/logins/k', secret('name: logins, key: k, optional: false')],
])('reads a password from %s', async (file, spec) => {
  const readFile = (path: string) => (path === file ? Buffer.from('hunter2') : null)
  const result = await sluiceIn(
    world,
    'apply -f - -o json --secrets-dir /mnt',
    streamOf(user(spec)),
    {},
    readFile,
  )
  expect(rowsOf(result)).toEqual(['create user a: password for SCRAM-SHA-512'])
})

it.each([
  ['nothing for a user without blocks', user('', 'name: zoë'), []],
  ['nothing of other users', user(`${acls()}, quotas: {}`), []],
  ["a user's own ACLs", user(acls(), 'name: zoë'), ['acl', 'acl', 'acl']],
  ["a user's own quotas, but not those of its clients", user('quotas: {}', 'name: zoë'), ['quota']],
  ['other users once a file has the section', `${user(acls())}acls: []\n...`, ['acl', 'acl', 'acl']],
])('prunes %s', async (_, file, kinds) => {
  expect(await planIn(world, file, '--prune')).toEqual(
    kinds.map((kind) => expect.stringMatching(`^delete ${kind} `)),
  )
})

it.each([
  [true, user(''), '--prune'],
  [false, user(''), '--dry-run'],
  [false, user(acls()), '--prune'],
  [false, `${user('')}acls: []\n...`, '--prune'],
])('warns that a user without authorization keeps its ACLs: %s', async (warns, file, flag) => {
  const { errors } = await applyIn(world, file, flag)
  expect(errors.includes('KafkaUser a has no authorization')).toBe(warns)
})

it('says that it keeps the other users', async () => {
  const result = await sluiceIn(world, 'apply -f - -o json --prune', streamOf(user(SCRAM)), {}, () =>
    Buffer.from('x'),
  )
  expect(rowsOf(result)).toHaveLength(1)
  expect(result.errors).toContain('add a file with "users: []"')
})

it.each([
  ['2: kind must be KafkaTopic or KafkaUser', resource('Secret')('password: hunter2')],
  ['1: apiVersion must be', topic('').replace('strimzi', 'other')],
  ['2: "topics" is not a key', 'kind: List\ntopics: []'],
  ['2: the list has no items', 'kind: List\nitems: []'],
  ['3: metadata needs the key name', topic('', '')],
  ['3: "partitions" is not a key of metadata', topic('', 'name: a, partitions: 1')],
  ['3: Kubernetes is deleting', topic('', 'name: a, deletionTimestamp: x')],
  ['3: apply manages every', topic('', 'name: a, annotations: { strimzi.io/managed: "false" }')],
  ['3: apply manages every', user('', 'name: a, annotations: { strimzi.io/pause-reconciliation: "true" }')],
  [
    '8: this resource is for the cluster y, and the one at c.yaml:3 for x',
    ['x', 'y'].map((name) => topic('', `name: ${name}, labels: { strimzi.io/cluster: ${name} }`)).join(''),
  ],
  ['6: topic a is listed twice; the other entry is at c.yaml:3', `${topic('')}topics: [{ name: a }]`],
  ['8: user a is listed twice; the other entry is at c.yaml:3', user('') + user('')],
  ['4: "configs" is not a key of spec', topic('configs: {}')],
  ['4: replicas must be a whole number', topic('replicas: 0')],
  ['4: apply issues no certificates', user('authentication: { type: tls }')],
  ['4: a user with a certificate has no', user('authentication: { type: tls-external, password: {} }')],
  ['4: password must be keys', user('authentication: { type: scram-sha-512, password: hunter2 }')],
  ['4: cannot read the password: .* under --secrets-dir', user(SCRAM)],
  ['4: the name and the key of a Secret', user(secret('name: .., key: k'))],
  ['4: apply generates no password', user(secret('name: s, key: k, optional: true'))],
  ['4: apply writes no Kubernetes Secret', user('template: {}')],
  ['4: type must be simple', user('authorization: { type: opa }')],
  ['4: authorization needs the key acls', user('authorization: { type: simple }')],
  ['4: a rule takes either', user(acls('operation: Read, operations: [Write]'))],
  ['4: name must be kafka-cluster', user(acls('resource: { type: cluster, name: x }'))],
  [
    '4: patternType must be literal or prefix',
    user(acls('resource: { type: topic, name: x, patternType: match }')),
  ],
])('refuses with c.yaml:%s', async (message, file) => {
  const { output, errors, exitCode } = await applyIn(world, file, '--execute')
  expect([exitCode, output, errors]).toEqual([1, '', expect.stringMatching(`\nc.yaml:${message}`)])
  expect(errors).not.toContain('hunter2')
})
