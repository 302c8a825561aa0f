/** The balancer in a simulated cluster, through `sluice cluster balance`. */
import { expect, it } from 'vitest'
import { startSimulation } from '../../src/embedded/start-simulation.ts'
import { sluiceIn } from './simulated-terminal.ts'

const QUICK = { 'balancer.interval.ms': 2_000, 'balancer.broker.lost.ms': 20_000 }

/** Four brokers, of which the fourth is cordoned while the topics are created. */
async function unevenCluster(configs = {}, partitionBytes = 0) {
  const world = await startSimulation({ nodes: 4, configs: { ...QUICK, ...configs } })
  const sluice = async (words: string, input?) => {
    const result = await sluiceIn(world, words, input)
    expect(result.exitCode, result.errors).toBe(0)
    return result
  }
  await sluice('node drain 4 --execute')
  await sluice('topic create orders -p 8 -r 2')
  for (let partition = 0; partitionBytes > 0 && partition < 8; partition++) {
    const lines = Buffer.from(`${'x'.repeat(99_999)}\n`.repeat(partitionBytes / 100_000))
    await sluice(`produce orders -p ${partition}`, [lines].values())
  }
  await world.advance('3s')
  const status = async () => JSON.parse((await sluice('cluster balance -o json')).output)
  const replicaCounts = async () => (await status()).brokers.map(({ before }) => before.replicas)
  return { world, sluice, status, replicaCounts, [Symbol.asyncDispose]: () => world.close() }
}

it('fills a broker without a command, repairs its loss after the timeout, and fills it again', async () => {
  await using cluster = await unevenCluster()
  const { world, sluice, status, replicaCounts } = cluster
  expect((await replicaCounts())[3]).toBe(0)
  await sluice('node drain 4 --undo')
  await world.advance('10s')
  expect((await status()).brokers.map(({ before }) => [before.replicas, before.leaders])).toEqual(
    Array(4).fill([4, 2]),
  )
  await world.kill(4)
  await world.advance('10s')
  expect(await status()).toMatchObject({
    plannedCount: 0,
    obstacles: [expect.stringContaining('Broker 4 is down')],
  })
  await world.advance('20s')
  expect((await replicaCounts()).sort()).toEqual([0, 5, 5, 6])
  await world.restart(4)
  await world.advance('10s')
  expect(await replicaCounts()).toEqual([4, 4, 4, 4])
})

it('only shows its plan while paused, and runs it once with --execute', async () => {
  await using cluster = await unevenCluster()
  const { world, sluice, status, replicaCounts } = cluster
  await sluice('cluster balance --pause')
  await sluice('node drain 4 --undo')
  await world.advance('10s')
  const shown = await sluice('cluster balance')
  expect(shown.output).toMatch(/4 +0 -> 4 .*topic spread.*The balancer is off\. 0 moves running/s)
  expect(shown.errors).toContain('--execute')
  expect((await sluice('cluster balance --execute')).errors).toMatch(/The cluster is balanced\n$/)
  expect(await replicaCounts()).toEqual([4, 4, 4, 4])
  expect(await status()).toMatchObject({ isEnabled: false, isRequested: false })
})

it('leaves manual assignments alone until they are released', async () => {
  await using cluster = await unevenCluster()
  const { world, sluice, status, replicaCounts } = cluster
  await sluice('partition reassign orders --to 1,2 --exactly --execute')
  await sluice('node drain 4 --undo')
  await world.advance('10s')
  expect([await replicaCounts(), (await status()).manualTopics]).toEqual([[8, 8, 0, 0], ['orders']])
  await sluice('cluster balance --release orders --execute')
  expect(await replicaCounts()).toEqual([4, 4, 4, 4])
})

it('copies no faster than its throttle, and continues under a new controller', async () => {
  await using cluster = await unevenCluster({ 'balancer.throttle.bytes.per.second': 500_000 }, 3_000_000)
  const { world, sluice, status, replicaCounts } = cluster
  await sluice('node drain 4 --undo')
  await world.advance('12s')
  expect((await status()).runningCount).toBeGreaterThan(0)
  const voters = JSON.parse((await sluice('cluster quorum -o json')).output)
  await world.restart(voters.find(({ role }) => role === 'leader').node)
  await world.advance('50s')
  expect([await replicaCounts(), (await status()).runningCount]).toEqual([[4, 4, 4, 4], 0])
})

it('cancels a copy to a broker that is lost', async () => {
  await using cluster = await unevenCluster({ 'balancer.throttle.bytes.per.second': 1_000 }, 2_000_000)
  const { world, sluice, status, replicaCounts } = cluster
  await sluice('node drain 4 --undo')
  await world.advance('5s')
  expect((await status()).runningCount).toBeGreaterThan(0)
  await world.kill(4)
  await sluice('config alter  -t broker --set balancer.throttle.bytes.per.second=100000000')
  await world.advance('40s')
  expect([(await replicaCounts()).sort(), (await status()).runningCount]).toEqual([[0, 5, 5, 6], 0])
})
