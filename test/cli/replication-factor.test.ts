/** `topic alter --replication-factor`, Kafka's reassignment JSON, and a refused drain. */
import { expect, it } from 'vitest'
import { planReplicationFactor } from '../../src/client/admin/reassignment/plan.ts'
import { describeTopics } from '../../src/client/admin/topics.ts'
import { startSimulation } from '../../src/embedded/start-simulation.ts'
import { sluiceIn } from './simulated-terminal.ts'

async function replicasOf(world) {
  const [{ partitions }] = await world.settled(describeTopics(world.client(), ['orders']))
  return partitions
    .toSorted((a, b) => a.partitionIndex - b.partitionIndex)
    .map(({ replicaNodes }) => replicaNodes)
}

it('raises and lowers the replication factor evenly, and keeps the leaders and the records', async () => {
  await using world = await startSimulation({ nodes: 3 })
  await sluiceIn(world, 'topic create orders -p 6 -r 1')
  await sluiceIn(world, 'produce orders', [Buffer.from('a\nb\n')].values())
  const leaders = (await replicasOf(world)).flat()
  await sluiceIn(world, 'topic alter orders --replication-factor 3')
  expect((await replicasOf(world)).flat()).toEqual(leaders)
  for (const factor of [3, 2]) {
    expect(await sluiceIn(world, `topic alter orders -r ${factor} --execute`)).toMatchObject({ exitCode: 0 })
    const replicas = await replicasOf(world)
    expect(replicas.map(([leader]) => leader)).toEqual(leaders)
    expect(replicas.map(({ length }) => length)).toEqual(Array(6).fill(factor))
    for (const id of world.nodes)
      expect(Math.abs(replicas.flat().filter((one) => one === id).length - 2 * factor)).toBeLessThan(2)
  }
  expect((await sluiceIn(world, 'consume orders --from-beginning -n 2')).output.split('\n').sort()).toEqual([
    '',
    'a',
    'b',
  ])
  expect((await sluiceIn(world, 'cluster balance -o jsonl')).output).toContain('"manualTopics":[]')
  for (const [words, error] of [
    ['orders -r 4', 'cannot have 4 replicas on 3'],
    ['orders -r 0', 'at least 1'],
    ['absent -r 2', 'absent'],
  ])
    expect(await sluiceIn(world, `topic alter ${words} --execute`)).toMatchObject({
      exitCode: error === 'absent' ? 3 : 1,
      errors: expect.stringContaining(error),
    })
})

it('prefers another rack, and drops a broker that is down first', () => {
  const brokers = { candidates: [1, 2, 3], rackOf: (id) => (id <= 2 ? 'a' : 'b') }
  const targetOf = (replicas) => {
    const placed = [{ topic: 'orders', partition: 0, replicas }]
    return planReplicationFactor(placed, 2, brokers, placed)[0].target
  }
  expect([[1], [1, 2, 3], [1, 4, 2]].map(targetOf)).toEqual([
    [1, 3],
    [1, 3],
    [1, 2],
  ])
})

it('executes the JSON that it prints, in every encoding, and refuses a file that it cannot follow entirely', async () => {
  await using world = await startSimulation({ nodes: 3 })
  await sluiceIn(world, 'topic create orders -p 2 -r 1')
  const execute = (bytes) =>
    sluiceIn(world, 'partition reassign --file - --execute', [Buffer.from(bytes)].values())
  const encodings = [
    ['2,3', (text) => text],
    ['3,1', (text) => `\uFEFF${text.replaceAll('\n', '\r\n')}`],
    ['1,2', (text) => Buffer.from(`\uFEFF${text}`, 'utf16le')],
  ]
  for (const [to, encode] of encodings) {
    const { output } = await sluiceIn(world, `partition reassign orders --to ${to} --exactly --kafka-json`)
    expect(await execute(encode(output))).toMatchObject({ exitCode: 0 })
    expect((await replicasOf(world)).map(String)).toEqual([to, to])
  }
  const valid = { topic: 'orders', partition: 0, replicas: [3], log_dirs: ['any'] }
  const wrong = [
    [{ partition: 0 }, 'entry 2 repeats'],
    [{ partition: 9 }, 'has no partition 9'],
    [{ partition: '1' }, 'needs a "partition"'],
    [{ replicas: [9] }, 'broker 9 is not registered'],
    [{ replicas: [1, 1] }, 'twice'],
    [{ replicas: [] }, 'needs "replicas"'],
    [{ log_dirs: ['/data'] }, 'log_dirs'],
    [{ replica: [1] }, 'unknown field "replica"'],
  ]
  for (const [change, error] of wrong) {
    const text = JSON.stringify({ version: 1, partitions: [valid, { ...valid, partition: 1, ...change }] })
    expect(await execute(text)).toMatchObject({
      exitCode: change.partition === 9 ? 3 : 1,
      errors: expect.stringContaining(error),
    })
  }
  for (const text of ['', '{"partitions":[', '[]', '{"version":2}'])
    expect(await execute(text)).toMatchObject({
      exitCode: 1,
      errors: expect.stringContaining('cannot use -'),
    })
  expect((await replicasOf(world)).map(String)).toEqual(['1,2', '1,2'])
})

it('does not cordon a broker whose drain is refused', async () => {
  await using world = await startSimulation({ nodes: 3, topics: ['orders'] })
  expect((await sluiceIn(world, 'node drain 1 --execute')).exitCode).toBe(1)
  expect((await sluiceIn(world, 'topic create more -r 3')).exitCode).toBe(0)
})
