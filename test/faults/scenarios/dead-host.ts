/**
 * Measures how long stock kafkajs waits after a host has died, with Linux's defaults and with the remedy in the manual.
 *
 *   npm run faults -- dead-host [--seconds 420]
 *
 * Node 1 dies, and its host drops all packets. The clients run on two hosts of their own, one of which has
 * `net.ipv4.tcp_retries2=5`. Each client there must go on within two minutes.
 */
import { join } from 'node:path'
import { Client } from '../../../src/client/index.ts'
import { findCoordinator } from '../../../src/protocol/messages/find-coordinator.ts'
import { metadata } from '../../../src/protocol/messages/metadata.ts'
import { BrokerCluster } from '../../cluster/support/broker-cluster.ts'
import { RawConnection } from '../../cluster/support/raw-connection.ts'
import { executeSync, launch } from '../../support/processes.ts'
import { until } from '../../support/wait.ts'
import { NodeNetworks } from '../support/node-networks.ts'
import { conclude, numberArgument, pause } from '../support/script.ts'

const TOPIC = 'orders'
const PARTITIONS = 8
/** With three, every client would have the same gateway. */
const NODES = [1, 2, 3, 4]
const DEAD = 1
const CLIENT_HOSTS = { defaults: 5, tuned: 6 }
const TUNED_WAIT_S_MAX = 120
/** What the dead host is to each client, besides the leader of two partitions. */
const ROLES = {
  'producer, a leader': {},
  'producer, its gateway': { isGateway: true },
  'producer, its gateway and first bootstrap node': { isGateway: true, isBootstrap: true },
  'consumer, a leader': { isCoordinator: false },
  'consumer, its gateway': { isGateway: true, isCoordinator: false },
  'consumer, its coordinator': { isCoordinator: true },
}

const links = new NodeNetworks(6)
const places = NODES.map((node) => ({ host: links.hostOf(node), launcher: links.launcherOf(node) }))
const cluster = await BrokerCluster.start({ nodes: NODES.length, places })
const client = new Client({ bootstrap: cluster.bootstrap })
const connection = await RawConnection.open(cluster.portOf(2), links.hostOf(2))
let nameCount = 0

/** Tries names until `nodeOf` returns the dead node, or another one. */
function findName(isDead: boolean, nodeOf: (name: string) => Promise<number>): Promise<string> {
  return until('A name fits', 60_000, async () => {
    const name = `app-${nameCount++}`
    const node = await nodeOf(name)
    return node > 0 && (node === DEAD) === isDead && name
  })
}

async function gatewayOf(clientId: string): Promise<number> {
  connection.clientId = clientId
  const { topics } = await connection.request(metadata, 6, { topics: [{ name: TOPIC }] })
  return topics[0].partitions[0]?.leaderId ?? -1
}

const coordinatorOf = async (key: string) => (await connection.request(findCoordinator, 2, { key })).nodeId

/** By client name: the time of its last progress, and its longest wait. */
const progress = new Map<string, { atMs: number; longestMs: number }>()

async function startClients(host: string, node: number) {
  const addresses = cluster.bootstrap.split(',')
  const clients = []
  for (const [role, { isGateway = false, isBootstrap, isCoordinator }] of Object.entries(ROLES))
    clients.push({
      name: `${host}: ${role}`,
      clientId: await findName(isGateway, gatewayOf),
      brokers: isBootstrap ? addresses : addresses.toReversed(),
      groupId: isCoordinator === undefined ? undefined : await findName(isCoordinator, coordinatorOf),
    })

  const program = join(import.meta.dirname, '../support/waiting-clients.ts')
  const options = JSON.stringify({ topic: TOPIC, partitions: PARTITIONS, clients })
  const running = launch([...links.launcherOf(node), process.execPath, program, options])
  running.lines().on('line', (line) => {
    const name = /^progress (.*)/.exec(line)?.[1]
    if (name === undefined) return console.log(line)
    const atMs = performance.now()
    const last = progress.get(name) ?? { atMs, longestMs: 0 }
    progress.set(name, { atMs, longestMs: Math.max(last.longestMs, atMs - last.atMs) })
  })
  return running
}

const running = []
const violations: string[] = []
try {
  await client.admin.createTopics([{ name: TOPIC, partitions: PARTITIONS, replicationFactor: 3 }])
  await client.close()
  executeSync([...links.launcherOf(CLIENT_HOSTS.tuned), 'sysctl', 'net.ipv4.tcp_retries2=5'])
  for (const [host, node] of Object.entries(CLIENT_HOSTS)) running.push(await startClients(host, node))
  connection.close()
  await until('Every client runs', 120_000, () => progress.size === 2 * Object.keys(ROLES).length)

  links.cut(DEAD, [2, 3, 4, ...Object.values(CLIENT_HOSTS)], ['in', 'out'])
  await cluster.kill(DEAD)
  await pause(numberArgument('seconds', 420) * 1_000)

  for (const [name, { atMs, longestMs }] of [...progress].sort()) {
    const waitingMs = performance.now() - atMs
    const seconds = Math.round(Math.max(longestMs, waitingMs) / 1_000)
    console.log(`${name}: ${waitingMs > longestMs ? 'still waiting after ' : ''}${seconds} s`)
    if (name.startsWith('tuned') && seconds > TUNED_WAIT_S_MAX) violations.push(`${name} waited ${seconds} s`)
  }
} finally {
  await Promise.all(running.map((one) => one.kill()))
  await cluster.close()
  links.remove()
}
conclude(violations, 'every client with the remedy went on')
