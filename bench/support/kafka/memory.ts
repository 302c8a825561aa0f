/** The peak memory of a new node under each of several loads, and that of each idle service. */
import { setTimeout as sleep } from 'node:timers/promises'
import { apiVersions } from '../../../src/protocol/messages/api-versions.ts'
import { joinGroup } from '../../../src/protocol/messages/join-group.ts'
import { offsetCommit } from '../../../src/protocol/messages/offset-commit.ts'
import { syncGroup } from '../../../src/protocol/messages/sync-group.ts'
import { temporaryDirectory } from '../../../src/runtime/node/files/temporary-directory.ts'
import { megabytes } from '../../../test/support/process-usage.ts'
import { launch } from '../../../test/support/processes.ts'
import { type Cluster, startCluster } from './cluster.ts'
import { check, Link } from './link.ts'
import { LARGE_RECORDS, produceAll, verify } from './loads.ts'
import { type Scenario, single } from './scenario.ts'
import { createTopic, findCoordinator, withLink } from './topic.ts'

const COUNT = 10_000
const PARTITIONS_PER_TOPIC = 1_000
const GROUP_CONNECTIONS = 100
const GROUP_OFFSETS = 10
const SESSION_MS = 300_000
const SERVICE_IDLE_MS = 2_000
const SERVICES = {
  registry: 'Schema Registry',
  rest: 'REST Proxy',
  connect: 'Connect worker',
  sql: 'SQL server',
  console: 'console',
}

async function writeAndRead(cluster: Cluster): Promise<void> {
  const topic = await createTopic(cluster, 10, 'default')
  const load = { connections: 4, inFlight: 5, batches: 8_000, ...LARGE_RECORDS }
  await verify(topic, await produceAll(topic, { acks: -1, codec: 'none', ...load }))
}

async function createPartitions(cluster: Cluster): Promise<void> {
  for (let count = 0; count < COUNT; count += PARTITIONS_PER_TOPIC)
    await createTopic(cluster, PARTITIONS_PER_TOPIC, 'default')
}

async function joinGroups(cluster: Cluster): Promise<void> {
  const { name } = await createTopic(cluster, GROUP_OFFSETS, 'default')
  const partitions = Array.from({ length: GROUP_OFFSETS }, (_, partitionIndex) => ({
    partitionIndex,
    committedOffset: 0n,
  }))
  const joining = {
    memberId: '',
    protocolType: 'consumer',
    protocols: [{ name: 'range', metadata: Buffer.alloc(10) }],
    sessionTimeoutMs: SESSION_MS,
    rebalanceTimeoutMs: SESSION_MS,
  }
  let count = 0
  async function joinAll(link: Link): Promise<void> {
    while (count < COUNT) {
      const groupId = `group-${count++}`
      const { errorCode, memberId, generationId } = await link.request(joinGroup, 3, { groupId, ...joining })
      check(errorCode, 'JoinGroup')
      const assignments = [{ memberId, assignment: Buffer.alloc(10) }]
      const synced = await link.request(syncGroup, 3, { groupId, memberId, generationId, assignments })
      check(synced.errorCode, 'SyncGroup')
      const commit = {
        groupId,
        memberId,
        generationIdOrMemberEpoch: generationId,
        topics: [{ name, partitions }],
      }
      const { topics } = await link.request(offsetCommit, 7, commit)
      check(topics[0].partitions[0].errorCode, 'OffsetCommit')
    }
  }

  // These ids cover all partitions of the offsets topic, each of which loads by itself.
  for (let rank = 0; rank < 200; rank++) await findCoordinator(cluster, `group-${rank}`)
  await Promise.all(Array.from({ length: GROUP_CONNECTIONS }, () => withLink(cluster.nodes[0], joinAll)))
}

/** The connections end with the node. */
async function openConnections({ nodes }: Cluster): Promise<void> {
  for (let count = 0; count < COUNT; count++) {
    const link = await Link.open(nodes[0])
    check((await link.request(apiVersions, 0, {})).errorCode, 'ApiVersions')
  }
}

const NODE_LOADS = {
  'a node that writes and reads large batches': writeAndRead,
  'a node with 10,000 empty partitions': createPartitions,
  'a node with 10,000 groups of one member and ten offsets': joinGroups,
  'a node with 10,000 idle connections': openConnections,
}

async function measureServices({ product, nodes }: Cluster): Promise<number[]> {
  // A service may keep state in its working directory.
  const directory = temporaryDirectory('sluice-bench-')
  const options = ['--bootstrap', `127.0.0.1:${nodes[0].port}`, '--listen', '127.0.0.1:0']
  const services = Object.keys(SERVICES).map((name) =>
    launch([process.execPath, product.program, name, 'start', ...options], { cwd: directory.path }),
  )
  try {
    await Promise.all(services.map(({ line }) => line(/^listening on /)))
    await sleep(SERVICE_IDLE_MS)
    return services.map((service) => megabytes(service, 'VmHWM'))
  } finally {
    await Promise.all(services.map(({ kill }) => kill('SIGKILL')))
    directory.remove()
  }
}

export const memory: Scenario = {
  nodes: 0,
  rows: [...Object.keys(NODE_LOADS), ...Object.values(SERVICES).map((title) => `an idle ${title}`)].map(
    (name) => ({
      name: `Peak memory of ${name}`,
      unit: 'MB',
    }),
  ),
  kafkaVariants: [],
  measureMs: 0,
  open: async ({ product }) => ({
    async burst() {
      async function onNewNode<Result>(use: (cluster: Cluster) => Promise<Result>): Promise<Result> {
        const cluster = await startCluster(product, 1)
        return await use(cluster).finally(cluster.close)
      }

      const peaks: number[] = []
      for (const load of Object.values(NODE_LOADS))
        peaks.push(await onNewNode((cluster) => load(cluster).then(() => cluster.residentMegabytes('VmHWM'))))
      return [...peaks, ...(await onNewNode(measureServices))].map(single)
    },
  }),
}
