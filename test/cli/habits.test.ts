/** What users of rpk and kcat expect of the commands. */
import { expect, it } from 'vitest'
import { splitRange } from '../../src/cli/records/positions.ts'
import { startSimulation } from '../../src/embedded/start-simulation.ts'
import { sluiceIn, streamOf } from './simulated-terminal.ts'

const jsonOf = async (world, words: string) => JSON.parse((await sluiceIn(world, `${words} -o json`)).output)
const topicsOf = async (world, words: string) => (await jsonOf(world, words)).map(({ topic }) => topic)

it.each([
  ['@2026-03-01T12:00:00+01:00', ['@2026-03-01T12:00:00+01:00', undefined]],
  ['@2026-03-01T12:00Z:@2026-03-01T13:00Z', ['@2026-03-01T12:00Z', '@2026-03-01T13:00Z']],
  ['@1h:end', ['@1h', 'end']],
  ['5:', ['5', undefined]],
])('splits the range %s', (text, parts) => expect(splitRange(text)).toEqual(parts))

it('consumes up to an offset or a time', async () => {
  await using world = await startSimulation({ topics: ['orders'] })
  const lines = [...'abcd'].map((value, index) => JSON.stringify({ value, timestamp: world.nowMs + index }))
  const thirdMs = world.nowMs + 2
  await sluiceIn(world, 'produce orders --input json', streamOf(...lines))
  for (const [flags, values] of [
    ['--offset 1:2', 'b'],
    ['-o :3', 'abc'],
    ['--offset 2:99', 'cd'],
    ['--offset 3:1', ''],
    ['--until -1', 'abc'],
    [`--until @${thirdMs}`, 'ab'],
    [`--until @${thirdMs + 1_000}`, 'abcd'],
  ])
    expect(await sluiceIn(world, `consume orders -f %v ${flags}`), flags).toMatchObject({
      output: values,
      exitCode: 0,
    })
  expect((await sluiceIn(world, 'consume orders --until 2 -g g')).errors).toContain('cannot be combined')
})

it('says that it created a topic, and how to decode values with a schema', async () => {
  await using world = await startSimulation()
  const produce = () => sluiceIn(world, 'produce ordres --value-encoding hex', streamOf('000000000702\n'))
  expect((await produce()).errors).toMatch(
    /^Warning: topic ordres did not exist.*\n1 record sent to ordres\n$/,
  )
  expect((await produce()).errors).toBe('1 record sent to ordres\n')
  const atTerminal = await sluiceIn(world, 'consume ordres', undefined, { outputIsTerminal: true })
  expect(atTerminal.errors).toMatch(/^Warning: .*--value-encoding readable.*\n$/)
  expect((await sluiceIn(world, 'consume ordres')).errors).toBe(atTerminal.errors)
})

it('lists and deletes topics by pattern', async () => {
  await using world = await startSimulation({ topics: ['shop.a', 'shop.b', 'shops', 'workshop.a'] })
  await sluiceIn(world, 'consume shops -g g')
  expect(await topicsOf(world, 'topic list shop.*')).toEqual(['shop.a', 'shop.b'])
  expect(await topicsOf(world, 'topic list -r shop.*')).toEqual(['shop.a', 'shop.b', 'shops'])
  expect(await topicsOf(world, 'topic delete -r .*')).toEqual(['shop.a', 'shop.b', 'shops', 'workshop.a'])
  expect(await jsonOf(world, 'topic delete shops --dry-run')).toEqual([
    { topic: 'shops', deleted: false, dryRun: true },
  ])
  expect(await sluiceIn(world, 'topic delete -r shop --execute')).toMatchObject({ exitCode: 3 })
  await sluiceIn(world, 'topic delete -r shop\\..|none --execute')
  expect(await topicsOf(world, 'topic list')).toEqual(['shops', 'workshop.a'])
})

it('describes several groups, and deletes the offsets of one topic', async () => {
  await using world = await startSimulation({ topics: ['x', 'y'], records: { x: ['1'], y: ['2'] } })
  await sluiceIn(world, 'group reset a --to latest -t x -t y --execute')
  await sluiceIn(world, 'group reset b --to latest -t x --execute')
  await sluiceIn(world, 'group reset s --share --to latest -t x -t y --execute')
  expect((await sluiceIn(world, 'group describe a b')).output).toMatch(/^group a .*\n\ngroup b /s)
  for (const group of ['a', 's']) await sluiceIn(world, `group delete-offsets ${group} -t x --execute`)
  const rows = await jsonOf(world, 'group describe a b s')
  expect(rows.map(({ group, topic }) => `${group} ${topic}`)).toEqual(['a y', 'b x', 's y'])
  expect((await sluiceIn(world, 'group delete-offsets a -t x --execute')).errors).toContain(
    'no offsets for topic x',
  )
})

it("keeps the verdict of status on the screen, with the user's partitions first", async () => {
  await using world = await startSimulation({ nodes: 3 })
  await sluiceIn(world, 'topic create _state web orders -p 6 -r 3')
  await world.kill(2)
  await world.advance('3s')
  const { output, exitCode } = await sluiceIn(world, 'status')
  const listed = Array.from(
    output.matchAll(/^(\w+) +(\d) +under-replicated/gm),
    ([, topic, id]) => topic + id,
  )
  expect(listed.join(' ')).toBe('orders0 orders1 orders2 orders3 orders4 orders5 web0 web1 web2 web3')
  expect(output).toContain('8 partitions not listed')
  expect(exitCode).toBe(1)
})
