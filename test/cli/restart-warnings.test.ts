/** Topics whose writes stop during a restart: the verdict of `cluster health`, and the warnings of the commands that cause them. */
import { expect, it } from 'vitest'
import { startSimulation } from '../../src/embedded/start-simulation.ts'
import { sluiceIn, streamOf } from './simulated-terminal.ts'

const WITH_ACLS = { 'authorizer.class.name': 'StandardAuthorizer', 'allow.everyone.if.no.acl.found': true }

const healthOf = async (world) => JSON.parse((await sluiceIn(world, 'cluster health -o json')).output)

async function warningsOf(world, words: string, input = ''): Promise<string[]> {
  const { errors, exitCode } = await sluiceIn(world, words, streamOf(input))
  expect(exitCode, errors).toBe(0)
  return errors.match(/(?<=^Warning: ).* restarts.*/gm) ?? []
}

const warningFor = (topics: string) => [expect.stringContaining(` to ${topics} stop `)]

it('names exactly the topics whose writes stop without a node', async () => {
  await using world = await startSimulation({ nodes: 3, topics: ['three'] })
  await sluiceIn(world, 'topic create one two -p 1')
  await sluiceIn(world, 'partition reassign one --to 2 --exactly --execute')
  await sluiceIn(world, 'partition reassign two --to 1,2 --exactly --execute')
  await sluiceIn(world, 'topic create relaxed -p 3 -r 2 -c min.insync.replicas=1')

  expect(await healthOf(world)).toMatchObject({
    isHealthy: true,
    unwritableTopics: [],
    nodes: [
      { restartObstacle: null, interruptedTopics: ['two'], interruptedTopicCount: 1 },
      { restartObstacle: null, interruptedTopics: ['one', 'two'], interruptedTopicCount: 2 },
      { restartObstacle: null, interruptedTopics: [], interruptedTopicCount: 0 },
    ],
  })
  expect((await sluiceIn(world, 'cluster health')).output).toMatch(
    /yes, but writes to two stop\n.*yes, but writes to one, two stop\n.*yes\n/,
  )

  await world.kill(2)
  await world.advance('5s')
  expect(await healthOf(world)).toMatchObject({
    offlineCount: 1,
    unwritableTopics: [{ topic: 'two', partitionCount: 1 }],
  })
  expect((await sluiceIn(world, 'cluster health')).output).toMatch(
    /no: .*; writes to relaxed, three would stop/,
  )
})

it('only counts the topics that the caller may not describe', async () => {
  await using world = await startSimulation({ nodes: 3, configs: WITH_ACLS })
  await sluiceIn(world, 'topic create open secret -c min.insync.replicas=3')
  await sluiceIn(world, 'acl add alice --topic secret --operation describe')
  expect((await sluiceIn(world, 'cluster health')).output).toContain('writes to open and 1 more stop')
  await world.kill(3)
  await world.advance('5s')
  expect((await healthOf(world)).unwritableTopics).toEqual([{ topic: 'open', partitionCount: 1 }])
})

it('warns when a command leaves a topic without a spare replica', async () => {
  await using world = await startSimulation({ nodes: 3 })
  expect(await warningsOf(world, 'topic create two -r 2')).toEqual([
    'Writes with acks=all to two stop whenever a replica restarts: the replication factor is 2, and min.insync.replicas is 2. Raise the replication factor to 3, or lower min.insync.replicas to 1.',
  ])
  for (const [words, topics] of [
    ['topic create one -r 1', 'one'],
    ['topic delete one two --execute', null],
    ['topic create a b', null],
    ['topic create relaxed -r 2 -c min.insync.replicas=1', null],
    ['topic alter relaxed --unset min.insync.replicas', 'relaxed'],
    ['topic alter relaxed --set retention.ms=1d --execute', null],
    ['topic alter relaxed -r 3 --execute', null],
    ['topic alter a -r 2', 'a'],
    ['partition reassign a --to 1,2 --exactly', 'a'],
    ['config alter a --set min.insync.replicas=3', 'a'],
    ['config alter  -t broker --set min.insync.replicas=3', 'a, b, relaxed'],
  ])
    expect(await warningsOf(world, words), words).toEqual(topics === null ? [] : warningFor(topics))
})

it('warns in the plan of apply', async () => {
  await using world = await startSimulation({ nodes: 3, topics: ['three'] })
  await sluiceIn(world, 'topic create relaxed -r 2 -c min.insync.replicas=1')
  const plan = (topic: string, flags = '') =>
    warningsOf(world, `apply -f -${flags}`, `topics: [${topic}]\n...\n`)

  expect(await plan('{ name: new }, { name: relaxed }')).toEqual([])
  expect(await plan('{ name: three, configs: { min.insync.replicas: 3 } }')).toEqual(warningFor('three'))
  expect(await plan('{ name: relaxed }', ' --prune')).toEqual(warningFor('relaxed'))
  expect(await plan('{ name: two, replicationFactor: 2 }', ' --execute')).toEqual(warningFor('two'))
  expect(await plan('{ name: two, replicationFactor: 2 }')).toEqual([])
})

it('does not warn on a single node', async () => {
  await using world = await startSimulation({})
  expect(await warningsOf(world, 'topic create one')).toEqual([])
})

it('creates a topic whose configs the caller may not describe', async () => {
  await using world = await startSimulation({ nodes: 3, configs: WITH_ACLS })
  await sluiceIn(world, 'acl add * --topic two --operation create')
  expect(await warningsOf(world, 'topic create two -r 2')).toEqual([])
})
