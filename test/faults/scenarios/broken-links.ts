/**
 * Blocks ports between three real nodes with nftables, and requires that two nodes which reach each other serve.
 *
 *   npm run faults -- broken-links --states 20 [--seed N]    (root, Linux: network namespaces and nft)
 *
 * The states and onsets are those of `npm run simulate:links`. The nodes have their default configs. In each state every
 * partition must take acks=all writes, a consumer group must advance, and a transaction must commit. Then the links heal.
 * At the end nothing acknowledged may be lost.
 */
import { quorumOf } from '../../../src/client/admin/cluster/cluster.ts'
import { SeededRandom } from '../../../src/runtime/seeded-random.ts'
import { BrokerCluster } from '../../cluster/support/broker-cluster.ts'
import {
  blockedIn,
  DISTINCT_STATES,
  describeState,
  hasConnectedPair,
  ONSETS,
  SERVE_MS_MAX,
} from '../../simulation/support/link-states.ts'
import { NodeNetworks, whyNoNetworks } from '../support/node-networks.ts'
import { ACTIVITIES, awaitFullHealth, ProgressLoad, timeToProgress } from '../support/progress-load.ts'
import { conclude, numberArgument, pause } from '../support/script.ts'
import { connectTo } from '../support/test-client.ts'

const NODE_IDS = [1, 2, 3]
/** Short, so that the client soon gives up on a silent connection. */
const REQUEST_TIMEOUT_MS = 4_000
const RETRY_MS = 10_000
/** A fault shows within this time, also if it spares the established connections. */
const ONSET_MS = 5_000

async function runStates(nodes: BrokerCluster, networks: NodeNetworks, violations: string[]): Promise<void> {
  const random = new SeededRandom(numberArgument('seed', 1))
  const client = connectTo(nodes.bootstrap, RETRY_MS, REQUEST_TIMEOUT_MS)
  const load = await ProgressLoad.start(client)
  const portOf = (node: number, port: string): number =>
    port === 'kafka' ? nodes.portOf(node) : Number(nodes.quorumAddressOf(node).split(':').at(-1))

  for (let round = 0; round < numberArgument('states', 20); round++) {
    await awaitFullHealth(nodes, load)
    const state = random.pick(DISTINCT_STATES.filter(hasConnectedPair))
    const onset = ONSETS[round % ONSETS.length]
    const { leaderId } = (await client.retrying(() => quorumOf(client))).quorum
    const nodeOf = (role: number): number => ((leaderId - 1 + role) % NODE_IDS.length) + 1

    if (onset === 'restart') for (const role of [2, 1, 0]) await nodes.kill(nodeOf(role), 'SIGTERM')
    for (const { from, to, port } of blockedIn(state))
      networks.blockPort(nodeOf(from), nodeOf(to), portOf(nodeOf(to), port), {
        sparesEstablished: onset === 'new',
      })
    const starts = onset === 'restart' ? NODE_IDS.map((node) => nodes.startNode(node)) : []
    // The third node may not get ready before the links heal.
    if (starts.length > 0) await Promise.any(starts)
    const faultMs = performance.now()

    await pause(ONSET_MS)
    const sinceMs = performance.now()
    const times = await Promise.all(
      ACTIVITIES.map((activity) => timeToProgress(load, activity, sinceMs, SERVE_MS_MAX - ONSET_MS)),
    )
    const name = `${onset}, ${describeState(state)}`
    for (const [index, activity] of ACTIVITIES.entries())
      if (times[index] === null) violations.push(`${name}: ${activity} stalled`)
    const servedS = ((performance.now() - faultMs) / 1_000).toFixed(1)
    console.log(`${name}: ${times.includes(null) ? 'stalled' : `served within ${servedS} s`}`)

    networks.heal()
    await Promise.all(starts)
  }
  await awaitFullHealth(nodes, load)
  await load.finish(violations)
  console.log(load.summary)
  await client.close()
}

const problem = whyNoNetworks()
if (problem !== null) {
  console.log(`Cannot block ports on this machine: ${problem}`)
  process.exit(2)
}
const violations: string[] = []
{
  await using cleanup = new AsyncDisposableStack()
  const networks = cleanup.adopt(new NodeNetworks(NODE_IDS.length), (one) => one.remove())
  const places = NODE_IDS.map((node) => ({
    host: networks.hostOf(node),
    launcher: networks.launcherOf(node),
  }))
  const nodes = cleanup.adopt(await BrokerCluster.start({ places }), (one) => one.close())
  await runStates(nodes, networks, violations)
}
conclude(violations, 'two nodes served in every state, and nothing was lost')
