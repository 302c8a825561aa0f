/** What the commands say when brokers are cordoned or down, or the quorum is lost. */
import { expect, it } from 'vitest'
import { cordon } from '../../src/client/admin/cluster/node-changes.ts'
import { startSimulation } from '../../src/embedded/start-simulation.ts'
import { sluiceIn, streamOf } from './simulated-terminal.ts'

it('names a cordoned broker, and a dead one', async () => {
  await using world = await startSimulation({ nodes: 3, topics: [{ name: 'orders', replicationFactor: 1 }] })
  const lost = await world.settled(world.client().leader('orders', 0))
  const rowsOf = async (words) => JSON.parse((await sluiceIn(world, `${words} -o json`)).output)
  await world.settled(cordon(world.client(), lost, true))
  await world.kill(lost)
  await world.advance('10s')
  expect((await rowsOf('cluster brokers')).filter(({ cordoned }) => cordoned)).toMatchObject([
    { broker: lost },
  ])
  expect((await rowsOf('log dirs')).filter(({ state }) => state !== 'online')).toMatchObject([
    { broker: lost, state: 'fenced', directory: null },
  ])
  for (const words of ['produce orders', 'consume orders'])
    expect(await sluiceIn(world, words, streamOf('a\n'))).toMatchObject({
      exitCode: 4,
      errors: expect.stringContaining(`its only replica, broker ${lost}, is down`),
    })
})

it.each([1, 2, 3])('reports a lost quorum within 5 s on node %i', async (survivor) => {
  await using world = await startSimulation({ nodes: 3 })
  for (const id of world.nodes) if (id !== survivor) await world.kill(id)
  const run = (words) => sluiceIn(world, `${words} --bootstrap node-${survivor}:9092`)
  const lostQuorum = expect.stringContaining('reaches 1 of 3 voters')
  for (const words of ['cluster describe', 'cluster quorum']) {
    const startMs = world.nowMs
    const { errors, exitCode } = await run(words)
    expect(world.nowMs - startMs).toBeLessThan(4_500)
    expect(errors).toEqual(lostQuorum)
    // A surviving controller responds until it resigns.
    expect(exitCode).toBe(errors.includes('may be stale') ? 0 : 1)
    await world.advance('5s')
  }
  expect(await run('cluster describe')).toMatchObject({ exitCode: 1, output: '', errors: lostQuorum })
  expect((await run('cluster brokers')).errors).toContain('may be stale')
  expect(await run('log dirs')).toMatchObject({ exitCode: 1, output: expect.stringContaining('unreachable') })
})

it('warns a user without rights on the cluster that the metadata is stale', async () => {
  const configs = { 'authorizer.class.name': 'StandardAuthorizer', 'allow.everyone.if.no.acl.found': true }
  await using world = await startSimulation({
    nodes: 3,
    configs,
    topics: [{ name: 'orders', replicationFactor: 3 }],
  })
  const run = (words) => sluiceIn(world, `${words} --bootstrap node-1:9092`)
  await run('acl add ANONYMOUS --cluster --operation cluster-action,describe-configs')
  expect((await run('cluster health')).errors).toContain('You need DESCRIBE')
  expect((await run('topic list')).errors).toBe('')

  for (const id of [2, 3]) await world.kill(id)
  await world.advance('5s')
  for (const words of ['cluster info', 'cluster brokers', 'topic list', 'topic describe orders'])
    expect((await run(words)).errors).toContain(
      'Node 1 has no working controller quorum. Its metadata may be stale.',
    )
})
