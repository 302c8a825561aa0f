/** What commands do with several files, users or topics, and with input in another format. */
import { expect, it } from 'vitest'
import { connectionOptions } from '../../src/cli/profile.ts'
import { guessOtherFormat } from '../../src/cli/records/format-guess.ts'
import { Client } from '../../src/client/index.ts'
import { startSimulation } from '../../src/embedded/start-simulation.ts'
import { sluiceIn, streamOf } from './simulated-terminal.ts'

const withFiles = (world, words, files) =>
  sluiceIn(world, words, undefined, {
    async *readFile(path) {
      if (!(path in files)) throw Object.assign(new Error(), { code: 'ENOENT' })
      yield Buffer.from(files[path])
    },
  })
const jsonOf = async (world, words) => JSON.parse((await sluiceIn(world, `${words} --json`)).output)

it('produces several files in order, and says how far it came', async () => {
  await using world = await startSimulation({ topics: ['t'] })
  const files = { x: 'id\n1', y: 'name\nb\n' }
  expect(await withFiles(world, 'produce t -f x -f y -i csv', files)).toMatchObject({
    errors: '2 records sent to t\n',
    exitCode: 0,
  })
  const stopped = await withFiles(world, 'produce t -f x -f gone -f y', files)
  expect(stopped).toMatchObject({
    errors: 'sluice: gone: cannot read gone: no such file\nSent in full: x. Not begun: y.\n',
    exitCode: 1,
  })
  expect((await withFiles(world, 'produce t -f x -f y --skip 1', files)).errors).toContain(
    '--skip applies to one file',
  )
  expect((await sluiceIn(world, 'consume t')).output).toBe('{"id":"1"}\n{"name":"b"}\nid\n1\n')
})

it('sets, lists and removes the quotas of several users', async () => {
  await using world = await startSimulation()
  expect(
    await jsonOf(world, 'quota set --user a --user b --user a --client-id c --produce 1M'),
  ).toMatchObject([{ entity: { user: 'a', clientId: 'c' } }, { entity: { user: 'b', clientId: 'c' } }])
  expect((await sluiceIn(world, 'quota remove --user a --user typo --client-id c')).errors).toContain('typo')
  expect(await jsonOf(world, 'quota list --user a --user b')).toMatchObject([
    { user: 'a' },
    { user: 'b', value: 1e6 },
  ])
  await sluiceIn(world, 'quota remove --user a --user b --client-id c')
  expect(await jsonOf(world, 'quota list')).toEqual([])
})

it('denies every host that is named, and names the right that a caller lacks', async () => {
  const configs = { 'authorizer.class.name': 'StandardAuthorizer', 'allow.everyone.if.no.acl.found': true }
  await using world = await startSimulation({ configs })
  await sluiceIn(world, 'acl add bob --deny --topic t --operation read --host 10.0.0.1 --host 10.0.0.2')
  expect(await jsonOf(world, 'acl list')).toMatchObject([{ host: '10.0.0.1' }, { host: '10.0.0.2' }])
  await sluiceIn(world, 'acl add * --cluster --operation cluster-action')
  expect((await sluiceIn(world, 'backup list')).errors).toContain('You need DESCRIBE on the cluster')
})

it('joins reassignment files, unless they name the same partition', async () => {
  await using world = await startSimulation({ nodes: 2, topics: ['a', 'b'] })
  const plan = (topic) => JSON.stringify({ version: 1, partitions: [{ topic, partition: 0, replicas: [1] }] })
  const files = { x: plan('a'), y: plan('b'), z: plan('a') }
  expect((await withFiles(world, 'partition reassign --file x --file y', files)).output).toMatch(/^a .*\nb /m)
  expect((await withFiles(world, 'partition reassign --file x --file z', files)).errors).toContain(
    'both x and z reassign a-0',
  )
})

it('merges client properties in order', async () => {
  const files = { a: 'bootstrap.servers=a:1\nsecurity.protocol=SSL', b: 'bootstrap.servers=b:1' }
  const world = { readFile: (path) => (path in files ? Buffer.from(files[path]) : null) }
  expect(await connectionOptions({ commandConfig: ['a', 'b'] }, {}, world)).toMatchObject({
    bootstrap: ['b:1'],
    ssl: expect.anything(),
  })
  await expect(connectionOptions({ commandConfig: ['c', 'b'] }, {}, world)).rejects.toThrow(
    /^c: no such file/,
  )
})

it('takes the forms that users of other tools type', async () => {
  await using world = await startSimulation({ topics: ['a', 'b'] })
  expect(await sluiceIn(world, 'topic alter a --partitions 2')).toMatchObject({
    output: 'Topic a now has 2 partitions\n',
  })
  expect(await jsonOf(world, 'topic describe a b')).toMatchObject([
    { topic: 'a' },
    { topic: 'a' },
    { topic: 'b' },
  ])
  expect((await sluiceIn(world, 'topic describe a b')).output).toMatch(
    /^topic a .*\n\nPARTITION .*\n\ntopic b .*END-OFFSET\n/s,
  )
  expect((await sluiceIn(world, 'partition elect-leader')).errors).toContain(
    'every partition has its preferred leader',
  )
  expect((await sluiceIn(world, 'topic alter a --set retention.bytes=1gig')).errors).toContain('KiB, MiB')

  await sluiceIn(world, 'produce b --idempotent', streamOf('x\n'))
  expect((await sluiceIn(world, 'transaction describe-producers -t b -t a -p 0')).output).toMatch(
    /^TOPIC .*\nb +0 /,
  )
  expect(await jsonOf(world, 'group reset g -t b --to 2030-01-01 --execute')).toMatchObject([{ offset: 1 }])
  expect((await sluiceIn(world, 'consume b --offset 2020-01-01T12:00Z')).output).toBe('x\n')
})

it('tells the user to stop the members of a group before a reset', async () => {
  await using world = await startSimulation({ topics: ['t'], records: { t: ['x'] } })
  const consumer = new Client(world.client()).consumer({
    groupId: 'g',
    topics: ['t'],
    offsetReset: 'earliest',
  })
  await world.settled(consumer[Symbol.asyncIterator]().next())
  expect((await sluiceIn(world, 'group delete g --execute')).errors).toContain('has members')
  expect(() => new Client({ ...world.client() })).toThrow("'sluice/client'")
})

it.each([
  ['-', ['['], '--input whole'],
  ['-', ['{'], '--input whole'],
  ['-', ['[{"a":1},'], '--input whole'],
  ['a.json', ['[{"a":1},{"a":2}]'], '--input whole'],
  ['-', ['{"topic":"t","partition":0,"offset":7,"value":"a"}'], '--input json restores'],
  ['Orders.CSV', ['id'], '--input csv'],
  ['-', ['id;unit price', 'a;9,90'], '--input csv'],
  ['a.json', ['{"a":1}', '{"a":2}'], null],
  ['-', ['[{"a":1}]'], null],
  ['-', ['[INFO] started'], null],
  ['-', ['hello, world', 'bye, world'], null],
  ['-', ['a,1', 'b,2'], null],
  ['-', ['a,b', '1,2,3'], null],
  ['-', ['a', '1'], null],
])('judges the file %s that starts with %j', (file, lines, flag) => {
  expect(guessOtherFormat(file, lines)).toEqual(flag && expect.stringContaining(flag))
})

it('warns once of another format, unless a flag shows that lines are meant', async () => {
  await using world = await startSimulation({ topics: ['t'] })
  const errorsOf = async (flags) =>
    (await sluiceIn(world, `produce t${flags}`, streamOf('id,name\n1,a\n2,b\n'))).errors
  expect(await errorsOf('')).toMatch(/^Warning: [^\n]*--input csv[^\n]*\n3 records sent to t\n$/)
  for (const flags of [' --input lines', ' --skip 1', ' -K ,'])
    expect(await errorsOf(flags)).not.toContain('Warning')
})

it('sends nothing of a CSV file with comments above its header', async () => {
  await using world = await startSimulation({ topics: ['t'] })
  const files = { x: '# Exported: today\n# Source: shop\nid,name\n1,a\n' }
  expect((await withFiles(world, 'produce t -f x -i csv', files)).errors).toContain('use --header-row 3')
  await withFiles(world, 'produce t -f x -i csv --header-row 3', files)
  expect((await sluiceIn(world, 'consume t')).output).toBe('{"id":"1","name":"a"}\n')
})
