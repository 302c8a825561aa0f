/** What all commands have in common: JSON output, escaping, exit codes, messages and completion. */
import { afterAll, beforeAll, expect, it } from 'vitest'
import { table } from '../../src/cli/output.ts'
import { type SimulatedCluster, startSimulation } from '../../src/embedded/start-simulation.ts'
import { buildBatch } from '../../src/protocol/records/builder.ts'
import { encodeGroupRecord } from '../../src/protocol/stored/groups.ts'
import { sluiceIn, streamOf } from './simulated-terminal.ts'

let world: SimulatedCluster
beforeAll(async () => {
  world = await startSimulation({ topics: ['orders'], records: { orders: ['a', 'b', 'c'] } })
})
afterAll(() => world[Symbol.asyncDispose]())

const sluice = (words, overrides = {}) => sluiceIn(world, words, streamOf(), overrides)
const jsonOf = async (words, overrides = {}) =>
  JSON.parse((await sluice(`${words} -o json`, overrides)).output)

it('prints JSON for every change', async () => {
  await sluice('group reset doomed -t orders --to 0 --execute')
  for (const [words, expected] of [
    ['topic create a b -c retention.ms=7d', [{ topic: 'a', created: true }, { topic: 'b' }]],
    ['topic create a --if-not-exists', [{ created: false }]],
    ['topic add-partitions a 2 --execute', { partitions: 2 }],
    ['topic alter a --set segment.bytes=1GiB', { changes: [{ value: '1073741824' }] }],
    ['produce a', { records: 0 }],
    ['partition cancel a', { cancelled: [] }],
    ['topic delete b --execute', [{ topic: 'b', deleted: true }]],
    ['group delete doomed --execute', [{ group: 'doomed' }]],
    ['quota set --user ada --produce 1MB', [{ set: { producer_byte_rate: 1_000_000 } }]],
    ['quota remove --user ada', [{ removed: ['producer_byte_rate'] }]],
    ['node drain 1 --undo', { cordoned: false }],
  ])
    expect(await jsonOf(words), words).toMatchObject(expected)
})

it('has in JSON all that the table has', async () => {
  await sluice('topic create full -c retention.ms=1h')
  const [partition] = await jsonOf('topic describe full')
  expect(partition).toMatchObject({
    replicas: '1',
    replicaIds: [1],
    isrIds: [1],
    topicId: expect.any(String),
  })
  expect(partition.configs).toContainEqual(
    expect.objectContaining({ name: 'retention.ms', value: '3600000' }),
  )
  await sluice('group reset shown -t orders --to 1 --execute')
  expect(await jsonOf('group describe shown')).toMatchObject([
    { group: 'shown', state: 'Empty', members: 0, lag: 2 },
  ])
  expect(await jsonOf('cluster info')).toMatchObject([{ clusterId: expect.any(String) }])
})

it('escapes control characters in tables, messages, errors and JSON', async () => {
  const name = '\x1b[31mred\x9b\x07\nfake'
  for (const words of [
    ['group', 'reset', name, '-t', 'orders', '--to', 'earliest', '--execute'],
    ['group', 'list'],
    ['group', 'list', '-o', 'json'],
    ['group', 'describe', name],
    ['group', 'delete', name, '--execute'],
    ['group', 'describe', name],
    ['group', name],
  ]) {
    const { output, errors } = await sluice(words)
    expect(output + errors).toContain('\\u001b[31mred\\u009b')
    expect(output + errors).not.toMatch(/[^\P{Cc}\n]/u)
    expect(output).not.toMatch(/^fake/m)
  }
})

it.each([
  ['topic alter orders --unset retention.mss', 'topic orders has no config named retention.mss'],
  ['config alter 1 -t broker --unset nonsense', 'broker 1 has no config named nonsense'],
  ['node remove 7 --execute', 'node 7 is neither a registered broker nor a voter'],
  ['partition reassign orders --to 2,3', 'brokers 2, 3 are not registered'],
  ['partition reassign orders --to 1,1 --exactly', 'broker 1 twice'],
  ['partition cancel nope', 'topic nope: the topic or partition does not exist'],
  ['topic delete nope --execute', 'topic nope: the topic or partition does not exist'],
  ['topic delete orders __consumer_offsets --execute', 'add --internal'],
  ['log dump a.log -o yaml', 'table, json, jsonl'],
  ['topic add-partitions orders abc --execute', "argument 'count'"],
  ['topic create', 'Run "sluice topic create --help"'],
  ['group reset nobody --to earliest --execute', 'name a topic'],
  ['group reset g -t orders --to 1797552000 --execute', 'could be a time or an offset'],
  ['consume -b localhost:9092 -t orders', '--bootstrap names brokers'],
  ['--bootstrap a:1 version', 'does not take --bootstrap'],
])('%s fails', async (words, message) => {
  expect(await sluice(words)).toMatchObject({
    exitCode: /does not exist|neither/.test(message) ? 3 : 1,
    output: '',
    errors: expect.stringContaining(message),
  })
})

it('names a changed config, and warns of one without effect', async () => {
  expect(await sluice('config alter  -t broker --set log.retention.ms=30d')).toMatchObject({
    output: 'Updated config for all brokers\n  set log.retention.ms=2592000000\n',
    errors: "To undo this: sluice config alter '' -t broker --unset log.retention.ms\n",
  })
  expect(
    await sluice('config alter 1 -t broker --set my.password=secret --set num.io.threads=9'),
  ).toMatchObject({
    output: 'Updated config for broker 1\n  set my.password\n  set num.io.threads=9\n',
    errors: expect.stringMatching(
      /^Warning: my.password is unknown and has no effect\nWarning: num.io.threads is not supported and has no effect\nTo undo/,
    ),
  })
  expect((await sluice('config alter 1 -t broker --unset my.password')).exitCode).toBe(0)
})

it('group reset warns of a new group, shows the old offsets, and asks only at a terminal', async () => {
  expect((await sluice('group reset team -t orders --to 1 --execute')).errors).toContain(
    'group team does not exist',
  )
  const answering = (answer) => ({ outputIsTerminal: true, readLine: async () => answer })
  expect(await sluice('group reset team --to latest', answering(''))).toMatchObject({ exitCode: 5 })
  expect(await jsonOf('group reset team --to -1 --execute', answering('no'))).toMatchObject([
    { previousOffset: 1, offset: 2 },
  ])
  await sluice('group reset team --to latest', answering('y'))
  expect(await jsonOf('group reset team --to 0 --dry-run')).toMatchObject([{ previousOffset: 3 }])
})

it('deletes all records of a partition with -1', async () => {
  await sluiceIn(world, 'produce emptied', streamOf('a\nb\n'))
  expect(await jsonOf('topic delete-records emptied 0 -1 --execute')).toMatchObject({ startOffset: 2 })
})

it('deletes an internal topic with --internal', async () => {
  await using own = await startSimulation({ topics: ['orders'] })
  await sluiceIn(own, 'group reset team -t orders --to 0 --execute')
  expect((await sluiceIn(own, 'topic delete __consumer_offsets --internal --execute')).output).toBe(
    'Deleted topic __consumer_offsets\n',
  )
})

it('lays out more rows than fit on the stack', () => {
  expect(table(Array(200_000).fill({ n: 1 }), ['n'])).toHaveLength(400_002)
})

it('log dump streams a segment, keeps binary data and decodes internal topics', async () => {
  const batch = buildBatch(
    Array(600).fill({ key: Buffer.from('\x1b'), value: Buffer.of(0xff), timestampMs: 0 }),
  )
  let writes = 0
  async function* readFile() {
    yield* [batch, batch]
    expect(writes).toBe(1)
    yield batch
  }
  expect((await sluice('log dump a.log -r', { readFile, write: async () => void writes++ })).errors).toBe('')
  const threeBatches = { readFile: () => streamOf(batch, batch, batch) }
  const rows = await jsonOf('log dump a.log b.log -r', threeBatches)
  expect([rows.length, rows[0]]).toMatchObject([3_600, { value: '/w==', valueEncoding: 'base64' }])
  expect((await sluice('log dump a.log -r', threeBatches)).output).toContain('\\u001b  \\xff')
  const tombstone = encodeGroupRecord({ type: 'GroupMetadata', key: { group: 'g' }, value: null })
  const offsets = { readFile: () => streamOf(buildBatch([{ ...tombstone, timestampMs: 0 }])) }
  expect((await sluice('log dump data/__consumer_offsets-3/0.log -r', offsets)).output).toContain(
    'GroupMetadata {"group":"g"}',
  )
})

it.each([
  ['top', ['topic']],
  ['--bootstrap a:1 perf ', ['produce', 'consume', 'help']],
  ['consume orders --from', ['--from-beginning']],
  ['topic ls -o js', ['json', 'jsonl']],
  ['produce orders --compression=z', ['zstd']],
  ['produce orders -f ', [':files']],
  ['log dump a ', [':files']],
  ['completion ', ['bash', 'zsh', 'fish']],
  ['topic describe ord', ['orders']],
  ['consume --topic=ord', ['orders']],
  ['--bootstrap node-1 : 9092 group reset g -t ord', ['orders']],
  ['topic describe --bootstrap nowhere:1 ord', []],
  ['topic create ord', []],
  ['group describe tea', ['team']],
  ['__', []],
])('completes "%s"', async (words, candidates) => {
  const { output } = await sluice(`__complete -- ${words}`)
  expect(output.match(/^[^\t\n]+/gm) ?? []).toEqual(candidates)
})
