/** Cluster files as people and editors write them. */
import { afterAll, beforeAll, expect, it } from 'vitest'
import { parse } from 'yaml'
import { type SimulatedCluster, startSimulation } from '../../../src/embedded/start-simulation.ts'
import { AUTHORIZER, applyIn, planIn, SHOP } from './support.ts'

let world: SimulatedCluster
let cleanPlan: string[]
beforeAll(async () => {
  world = await startSimulation({ configs: AUTHORIZER })
  cleanPlan = await planIn(world, SHOP)
})
afterAll(() => world[Symbol.asyncDispose]())

const json = JSON.stringify(parse(SHOP), null, '\t')
const utf16 = (text) => Buffer.from(`\uFEFF${text}`, 'utf16le')

it.each([
  ['CRLF', SHOP.replaceAll('\n', '\r\n')],
  ['CR', SHOP.replaceAll('\n', '\r')],
  ['doubled CR', SHOP.replaceAll('\n', '\r\r\n')],
  ['a byte order mark', `\uFEFF${SHOP}`],
  ['UTF-16', utf16(SHOP.replaceAll('\n', '\r\n'))],
  ['big-endian UTF-16', utf16(SHOP).swap16()],
  ['no final line break', SHOP.trimEnd()],
  ["DOS's end of file", `${SHOP}\x1a`],
  ['trailing spaces and blank lines', `\n${SHOP.replaceAll('\n', ' \t\n\n')}`],
  ['comments and a start marker', `# Shop\n---\n${SHOP.replaceAll('\n', ' # why\n')}`],
  ["Python's and Java's floats", SHOP.replace('3', '3.0').replace('7d', '6.048E8')],
  ['quoted numbers', SHOP.replace('3', '"3"')],
  ["Helm's exponents", SHOP.replace('7d', '6.048e+08').replace('10MB', '1e+07')],
  ['anchors', `x-week: &week { retention.ms: 7d }\n${SHOP.replace('retention.ms: 7d', '<<: *week')}`],
  ['several documents', `---\n# empty\n---\n${SHOP.replace(/^(?=users|acls)/gm, '---\n')}`],
  ['maps by name', SHOP.replace(/- name: (.*)/g, '$1:')],
  [
    'JSON with comments',
    `// Shop\n${json.replaceAll(',\n', ', // why: "x"\n').replace(/\n}$/, ', /* end */}')}`,
  ],
  ['JSON with tabs', json],
  ['JSON on one line', JSON.stringify(parse(SHOP))],
  ["PowerShell's JSON", utf16(json.replaceAll('\n', '\r\n').replaceAll('ë', '\\u00eb'))],
  ['JSON with a trailing comma', json.replace(/\n}$/, ',\n}')],
])('reads %s like the clean file', async (_, file) => {
  expect(await planIn(world, file, '--prune')).toEqual(cleanPlan)
})

it.each([
  ['', '1: the file is empty'],
  ['# nothing\n', '1: the file is empty'],
  ['{}', '1: the file needs one of topics'],
  ['- name: a', '1: the file must be keys with values'],
  ['users: []\ntopics:\n', '2: topics is empty, but must be a list'],
  ['users: []\nTopics: []', '2: "Topics" is not a key of the file; did you mean topics?'],
  ['topics: []\ntopics: []', '2: Map keys must be unique'],
  ['topics: []\n---\nuser: []', '3: "user" is not a key'],
  ['---\n---\n', '1: the file is empty'],
  ['topics:\n  a:\n    replicas:\u00a01', '2: replace the no-break space in a'],
  ['topics: {}', '1: topics must be a list'],
  ['topics:\n  name: a', '2: start each entry of a list with "- "'],
  ['topics:\n  a: { name: b }', '2: a has another name inside'],
  ['topics:\n  a:\n    replicas: 1\n    replicationFactor: 1', '3: a topic takes either'],
  ['{ /* a\nb */\n"topic": [] }', '3: "topic" is not a key'],
  ['// Owner: shop\ntopics: []', '1: start a comment with #'],
  ['topics:\n  - name:\u00a0a\n    partitions: 1', '2: replace the no-break'],
  ['```yaml\ntopics: []\n```', "1: remove Markdown's code fence"],
  ['// Shop\ntopics: []', '1: start a comment with #'],
  ['topics:\n  - name: a\n    partitions: 1.000', '3: partitions must be a whole number'],
  ['users:\n  - name: zoe\u0308', '2: zoe\u0308 has an accent'],
  ['topics:\n\t- name: a', '2: Tabs are not allowed'],
  [
    'topics:\n  - name: a\n    replication_factor: 1',
    '3: "replication_factor" is not a key of an entry of topics; did you mean replicationFactor?',
  ],
  ['topics:\n  - name: a\n    partitions: 1,000', '3: partitions must be a whole number'],
  ['topics:\n  - name: a\n    partitions:', '3: partitions is empty'],
  ['topics:\n  - name: a.b\n  - name: a_b', '3: topic a_b is listed twice'],
  ['topics:\n  - name: a b', '2: Topic name is invalid'],
  ['topics:\n  - name: __consumer_offsets', '2: topic __consumer_offsets belongs to the brokers'],
  ['topics:\n  - name: _schemas', '2: topic _schemas belongs to the Schema Registry'],
  [
    'topics:\n  - name: a\n    configs:\n      retention.mss: 1',
    '4: "retention.mss" is not a topic config; did you mean retention.ms?',
  ],
  ['topics:\n  - name: a\n    configs:\n      retention.ms: 7 days', '4: retention.ms: "7 days" is not'],
  ['topics:\n  - name: a\n    configs:\n      retention.ms:', '4: retention.ms is empty'],
  ['users:\n  - name: a', '2: user a needs a password'],
  ['users:\n  - name: a\n    password: hunter2', '3: a password must not be in the file'],
  ['users:\n  - name: a\n    password: "hunter2', '3: Missing closing'],
  ['users:\n  - name: a\n    password: !hunter2', '3: '],
  ['users:\n  - name: a\n    password: *hunter2', '3: '],
  ['users:\n  - name: a\n    password: |hunter2', '3: '],
  ['users:\n  - { name: a, password:hunter2 }', '2: '],
  [`users:\n  - name: \${env:USER}`, `2: \${env:USER} is a placeholder`],
  ['users:\n  - name: “ada”', '2: "“ada”" has a typographic quote'],
  ['acls:\n  - principal: a\u00a0\n    topic: a\n    roles: producer', '2: "a\u00a0" has a'],
  [
    'acls:\n  - { principal: "user:a", topic: a, roles: producer }',
    '2: write the principal user:a as User:NAME',
  ],
  ['quotas:\n  - { clientId: web-*, produce: 1MB }', '2: web-* is no pattern'],
  ['acls:\n  - { principal: a, topic: shop.*, operations: read, deny: true }', '2: shop.* is no pattern'],
  ['acls:\n  - principal: a\n    topic: *\n    roles: consumer', '3: write "*" in quotes'],
  ['acls:\n  - { principal: a, group: g, operations: write }', '2: write does not apply to a group'],
  ['acls:\n  - { principal: a, group: g, roles: producer }', '2: a group needs an operation'],
  ['acls:\n  - { principal: a, topic: a, roles: producer, deny: true }', '2: a deny needs operations'],
  ['acls:\n  - { principal: a, topic: a, operations: read, deny: yes }', '2: deny must be true or false'],
  [
    'acls:\n  - { principal: a, topic: a, operations: read, host: 10.0.0.0/8 }',
    '2: the host 10.0.0.0/8 is not',
  ],
  ['quotas:\n  - { user: "User:a", produce: 1 }', '2: write the user of a quota without'],
  ['quotas:\n  - user: a\n    produce: 1,5MB', '3: produce is "1,5MB": expected bytes, or a size'],
])('reports %j with its line', async (file, message) => {
  const { output, errors, exitCode } = await applyIn(world, file, '--execute')
  expect([exitCode, output, errors]).toEqual([1, '', expect.stringContaining(`\nc.yaml:${message}`)])
  expect(errors).not.toContain('hunter2')
})
