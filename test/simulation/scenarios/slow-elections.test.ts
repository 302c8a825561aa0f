/** The controller dies while every sync is slow. An election takes four syncs in a row. */
import { expect, it } from 'vitest'
import { sickCluster } from '../support/sick-cluster.ts'

function slowSyncs({ simulation }, ms: number): void {
  for (const node of simulation.nodes) node.slowSyncMs = ms
}

/** Kills the controller, and waits for the next one. */
async function failOver(cluster, deadId: number) {
  const { simulation } = cluster
  const epoch = cluster.quorumEpoch()
  const startMs = simulation.queue.nowMs
  simulation.node(deadId).kill()
  await cluster.until('another controller is elected', 60_000, () => cluster.quorumEpoch() > epoch)
  return { ms: simulation.queue.nowMs - startMs, elections: cluster.quorumEpoch() - epoch }
}

it.each([
  { nodes: 3, syncMs: 400, electionMsMax: 4_000 },
  { nodes: 5, syncMs: 400, electionMsMax: 4_000 },
  { nodes: 3, syncMs: 1_000, electionMsMax: 15_000 },
  { nodes: 3, syncMs: 2_000, electionMsMax: 40_000 },
])(
  '$nodes nodes with syncs of $syncMs ms elect a controller that stays',
  async ({ nodes, syncMs, electionMsMax }) => {
    const cluster = await sickCluster({ nodes })
    const deadId = await cluster.controller()
    slowSyncs(cluster, syncMs)
    expect((await failOver(cluster, deadId)).ms).toBeLessThan(electionMsMax)

    const epoch = cluster.quorumEpoch()
    await cluster.load(20_000)
    cluster.changes.length = 0
    await cluster.load(60_000)
    const fenced = cluster.simulation.transcript.lines.flatMap(
      (line) => /Fenced broker (\d)/.exec(line)?.[1] ?? [],
    )
    expect({ epoch: cluster.quorumEpoch(), changes: cluster.changes, fenced }).toEqual({
      epoch,
      changes: [],
      fenced: [String(deadId)],
    })
    await cluster.expectEveryRecord()
  },
)

it('needs one election if controller.quorum.election.timeout.ms covers the syncs', async () => {
  const cluster = await sickCluster({ settings: { 'controller.quorum.election.timeout.ms': '5000' } })
  const deadId = await cluster.controller()
  slowSyncs(cluster, 1_000)
  expect(await failOver(cluster, deadId)).toMatchObject({ elections: 1 })
})

it.each([
  ['has been cut off for ten minutes', 0],
  ['has seen elections fail', 2_000],
])('waits no longer in the next failover on a node that %s', async (_, syncMs) => {
  const cluster = await sickCluster()
  const { simulation } = cluster
  const firstId = await cluster.controller()
  slowSyncs(cluster, syncMs)
  for (const { host } of simulation.nodes.filter(({ id }) => id !== firstId)) {
    simulation.links.cut(host, `node-${firstId}`)
    simulation.links.cut(`node-${firstId}`, host)
  }
  await simulation.pass(600_000)
  slowSyncs(cluster, 0)
  simulation.links.heal()
  await cluster.untilWell()

  // A wait that was still doubled would let the first election succeed.
  const deadId = await cluster.controller()
  slowSyncs(cluster, 400)
  expect(await failOver(cluster, deadId)).toMatchObject({ elections: 2 })
})
