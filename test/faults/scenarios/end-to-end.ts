/**
 * Starts three nodes with default configs from a fresh clone of HEAD. kafkajs and @platformatic/kafka each send a file to an
 * auto-created topic while every node is killed in turn and one loses its data. Consumer groups then read everything back.
 *
 *   npm run faults -- end-to-end --mode compose --file FILE
 *   npm run faults -- end-to-end --mode nodes --file FILE [--port FIRST_PORT] [--packages DIR]
 *
 * With `--packages`, the nodes come from the tarballs in DIR, installed in an empty project. The replacement for kafkajs then sends too.
 */
import assert from 'node:assert/strict'
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import type { PartitionMetadata } from 'kafkajs'
import { clusterHealth } from '../../../src/client/internal.ts'
import { executeSync } from '../../support/processes.ts'
import { until } from '../../support/wait.ts'
import { type Client, createKafka, kafkajsClient, platformaticClient } from '../support/end-to-end/clients.ts'
import {
  composeDeployment,
  DEFAULT_PORT,
  type Deployment,
  nodesDeployment,
} from '../support/end-to-end/deployments.ts'
import { FileTransfer } from '../support/end-to-end/file-transfer.ts'
import { conclude, numberArgument, textArgument, wordArgument } from '../support/script.ts'
import { connectTo } from '../support/test-client.ts'

const NODES = [1, 2, 3]
/** The file is sent in equal parts: one at the start, and one during each kill and each restart. */
const PHASES = 1 + 2 * NODES.length
const FILE_BYTES_MIN = 100_000
const ISR_TIMEOUT_MS = 180_000

function waitForFullIsr(brokers: string[], topics: string[]): Promise<PartitionMetadata[]> {
  return until('every partition has three in-sync replicas', ISR_TIMEOUT_MS, async () => {
    const admin = createKafka(brokers, undefined, 'admin;sluice.direct').admin()
    await admin.connect()
    const metadata = await admin.fetchTopicMetadata({ topics }).finally(() => admin.disconnect())
    const partitions = metadata.topics.flatMap((topic) => topic.partitions)
    return partitions.every(({ isr }) => isr.length === NODES.length) ? partitions : null
  })
}

/** A wiped node rejoins the ISRs before it votes again. Until then, the loss of another node leaves no quorum. */
async function waitForVoters(brokers: string[]): Promise<void> {
  const cluster = connectTo(brokers.join(), ISR_TIMEOUT_MS)
  await until('all three nodes can vote', ISR_TIMEOUT_MS, async () => {
    const { nodes } = await clusterHealth(cluster, ISR_TIMEOUT_MS)
    const voters = nodes.filter(({ isVoter, isUp, isRejoining }) => isVoter && isUp && !isRejoining)
    return voters.length === NODES.length
  }).finally(() => cluster.close())
}

async function run(
  deployment: Deployment,
  brokers: string[],
  file: Buffer,
  connect: () => Promise<Client[]>,
): Promise<string[]> {
  await deployment.start()
  const clients = await connect()
  const topics = clients.map(({ name }) => name)
  const transfers = clients.map((client) => new FileTransfer(client, file))
  let phase = 0
  const sendDuring = async (event: string, action: Promise<void>): Promise<void> => {
    const share = ++phase / PHASES
    let isPending = true
    const done = action.then(() => {
      isPending = false
    })
    await Promise.all([done, ...transfers.map((transfer) => transfer.sendUpTo(share, () => isPending))])
    console.log(`${event}; ${Math.round(share * 100)} % acknowledged after ${Math.round(process.uptime())} s`)
  }
  await sendDuring('started the cluster', Promise.resolve())
  const [first] = await waitForFullIsr(brokers, topics)
  if (first === undefined) throw new Error('no topic was created')
  // A leader loses its data first, so that the later failovers depend on its rebuilt replicas.
  for (const node of [first.leader, ...NODES.filter((id) => id !== first.leader)]) {
    await sendDuring(`killed node ${node}`, deployment.kill(node))
    const losesData = node === first.leader
    if (losesData) await deployment.wipe(node)
    await sendDuring(
      `restarted node ${node}${losesData ? ' without its data' : ''}`,
      deployment.restart(node),
    )
    await waitForFullIsr(brokers, topics)
    await waitForVoters(brokers)
  }
  return (await Promise.all(transfers.map((transfer) => transfer.verify()))).flat()
}

/** The project's `npm start` is that of a clone, and it imports the replacement as `kafkajs`. */
function installPackages(directory: string, project: string): void {
  const tarballOf = (name: string): string => {
    const file = readdirSync(directory).find((one) => new RegExp(`^${name}-\\d.*\\.tgz$`).test(one))
    if (file === undefined) throw new Error(`${directory} has no tarball of ${name}`)
    return `file:${resolve(directory, file)}`
  }
  const dependencies = {
    sluice: tarballOf('sluice'),
    'sluice-client': tarballOf('sluice-client'),
    kafkajs: tarballOf('kafkajs'),
  }
  writeFileSync(
    join(project, 'package.json'),
    JSON.stringify({ scripts: { start: 'sluice start' }, dependencies }),
  )
  executeSync(['npm', 'install', '--ignore-scripts'], { cwd: project })
}

const mode = wordArgument('mode', ['compose', 'nodes'])
const path = textArgument('file')
if (mode === null || !path) throw new Error('usage: --mode compose|nodes --file FILE [--port FIRST_PORT]')
const file = readFileSync(path)
if (file.length < FILE_BYTES_MIN) throw new Error(`${path} must have at least ${FILE_BYTES_MIN} bytes`)
const port = mode === 'nodes' ? numberArgument('port', DEFAULT_PORT) : DEFAULT_PORT

const clone = mkdtempSync(join(tmpdir(), 'sluice-end-to-end-'))
const packages = mode === 'nodes' ? textArgument('packages') : null
if (packages) installPackages(packages, clone)
else executeSync(['git', 'clone', '--quiet', resolve(import.meta.dirname, '../../..'), clone])
const deployment = mode === 'compose' ? composeDeployment(clone) : nodesDeployment(clone, port)
const aborted = new Promise<never>((_, reject) => {
  for (const event of ['SIGINT', 'SIGTERM', 'uncaughtException']) process.on(event, reject)
})
const brokers = NODES.map((node) => `localhost:${port + node - 1}`)
const connect = async (): Promise<Client[]> => {
  const clients = [await kafkajsClient(brokers), platformaticClient(brokers)]
  if (!packages) return clients
  const installed = createRequire(join(clone, 'package.json'))
  assert.equal(typeof installed('sluice-client').Client, 'function')
  return [...clients, await kafkajsClient(brokers, 'replacement', installed('kafkajs'))]
}
const violations = await Promise.race([run(deployment, brokers, file, connect), aborted]).catch(
  (error: unknown) => [String(error)],
)
if (violations.length > 0) console.log(await deployment.logs())
await deployment.remove()
rmSync(clone, { recursive: true, force: true })
conclude(violations, `each client read back all ${file.length} bytes`)
