/** Collects the findings of all brokers, and adds those that only a comparison of the brokers shows. */
import {
  brokerError,
  type Cluster,
  type ClusterOptions,
  clusterHealth,
  healthProblems,
} from '../../client/internal.ts'
import {
  type CheckNodeResponse,
  checkNode,
  type Finding,
  Findings,
} from '../../protocol/extensions/check-node.ts'
import { withTimeout } from '../../runtime/scheduling/waiting.ts'
import { fetchUpgradePlan } from '../cluster/cluster.ts'
import { describeError } from '../context.ts'
import { checkDeadLetters } from './dead-letter-check.ts'
import { checkSharedAddresses } from './shared-address-check.ts'
import { checkThrottles } from './throttle-check.ts'

/** For each of the three rounds: health, the brokers' checks and the feature levels. */
const TIMEOUT_MS = 4_000
/** NTP keeps clocks far closer. */
const BROKER_SKEW_MS_MAX = 2_000
/** The operator's own clock may be wrong, so only a large difference counts. */
const OWN_SKEW_MS_MAX = 60_000

export interface PlacedFinding extends Finding {
  /** Empty if it concerns the whole cluster. */
  readonly nodeIds: readonly number[]
}

export interface Checkup {
  readonly findings: readonly PlacedFinding[]
  /** Why a running broker has not been checked. A pipeline must not pass then. */
  readonly failures: readonly string[]
  /** What this kind of run never covers. */
  readonly notes: readonly string[]
}

interface NodeReport extends CheckNodeResponse {
  readonly nodeId: number
  /** How far the broker's clock is ahead of this machine's. The round trip leaves a range. */
  readonly aheadMsMin: number
  readonly aheadMsMax: number
}

async function fetchReport(cluster: Cluster, nodeId: number): Promise<NodeReport> {
  const { clock } = cluster.world
  await cluster.connection(nodeId).catch((error: unknown) => {
    throw new Error(`it runs, so check its advertised.listeners and its certificate: ${describeError(error)}`)
  })

  const sentMs = clock.wallMs()
  const response = await cluster.request(nodeId, checkNode, {})
  if (response.errorCode !== 0) throw brokerError(response.errorCode, 'the checklist', response.errorMessage)
  return {
    ...response,
    nodeId,
    aheadMsMin: response.wallMs - clock.wallMs(),
    aheadMsMax: response.wallMs - sentMs,
  }
}

export function compareClocks(findings: Findings, reports: readonly NodeReport[]): void {
  const [slowest] = reports.toSorted((a, b) => a.aheadMsMax - b.aheadMsMax)
  const [fastest] = reports.toSorted((a, b) => b.aheadMsMin - a.aheadMsMin)
  if (slowest === undefined || fastest === undefined) return

  const remedy = 'Synchronize the clocks with NTP.'
  const skewMs = fastest.aheadMsMin - slowest.aheadMsMax
  const ownSkewMs = Math.max(fastest.aheadMsMin, -slowest.aheadMsMax)
  if (skewMs > BROKER_SKEW_MS_MAX)
    findings.warning(
      'clocks',
      `The clock of node ${fastest.nodeId} is ${Math.round(skewMs / 1_000)} s ahead of that of node ${slowest.nodeId}.`,
      remedy,
    )
  else if (ownSkewMs > OWN_SKEW_MS_MAX)
    findings.warning(
      'clocks',
      `The cluster's clocks differ from this machine's by ${Math.round(ownSkewMs / 1_000)} s.`,
      remedy,
    )
}

async function checkUpgrades(
  findings: Findings,
  cluster: Cluster,
  versions: ReadonlyMap<number, string>,
): Promise<void> {
  const byVersion = Map.groupBy(
    [...versions.keys()].sort((a, b) => a - b),
    (nodeId) => versions.get(nodeId),
  )
  if (byVersion.size > 1) {
    const listed = [...byVersion].map(([version, ids]) => `${version} on ${ids.join(', ')}`).join('; ')
    findings.warning(
      'upgrades',
      `The brokers run different versions: ${listed}.`,
      'Finish the rolling upgrade. See docs/operate/upgrades.md.',
    )
    return
  }

  const pending = (await fetchUpgradePlan(cluster)).map(({ feature }) => feature)
  if (pending.length > 0)
    findings.warning(
      'upgrades',
      `The brokers support newer levels of ${pending.join(', ')}.`,
      'When you no longer want to roll back, run: sluice cluster upgrade',
    )
}

/** Equal findings become one. An age in a message can differ between two brokers, so ages do not count. */
export function mergeFindings(findings: readonly PlacedFinding[]): PlacedFinding[] {
  const groups = Map.groupBy(findings, ({ check, message }) => `${check} ${message.replace(/\d+ s\b/g, '')}`)
  return [...groups.values()].map((group) => ({
    ...(group[0] as PlacedFinding),
    nodeIds: [...new Set(group.flatMap(({ nodeIds }) => nodeIds))].sort((a, b) => a - b),
  }))
}

export async function checkCluster(cluster: Cluster, options: ClusterOptions): Promise<Checkup> {
  const health = await clusterHealth(cluster, TIMEOUT_MS, 'on-trouble')
  const findings = new Findings()
  for (const problem of healthProblems(health))
    findings.error('health', problem, 'See sluice cluster health, and docs/operate/troubleshooting.md.')

  const failures: string[] = []
  const attempt = (subject: string, work: Promise<void>): Promise<unknown> =>
    withTimeout(
      cluster.world.clock,
      TIMEOUT_MS,
      work,
      () => new Error(`no response within ${TIMEOUT_MS} ms`),
    ).catch((error: unknown) => failures.push(`${subject}: ${describeError(error)}`))
  const reports: NodeReport[] = []
  const versions = new Map<number, string>()
  const checkBroker = async (nodeId: number): Promise<void> => {
    const report = await fetchReport(cluster, nodeId)
    versions.set(nodeId, report.softwareVersion)
    reports.push(report)
  }
  const running = health.nodes.filter(({ isBroker, isUp }) => isBroker && isUp)
  await Promise.all(running.map(({ nodeId }) => attempt(`Node ${nodeId}`, checkBroker(nodeId))))

  compareClocks(findings, reports)
  await checkSharedAddresses(
    findings,
    cluster,
    options,
    reports.flatMap(({ sharedAddresses }) => sharedAddresses),
  )
  // A broker that has not responded would only time out again.
  if (versions.size === running.length)
    await Promise.all([
      attempt('The feature levels', checkUpgrades(findings, cluster, versions)),
      attempt('The dead letter topics', checkDeadLetters(findings, cluster)),
    ])

  reports.sort((a, b) => a.nodeId - b.nodeId)
  const shared = [...findings.all, ...reports.flatMap(({ clusterFindings }) => clusterFindings)]
  return {
    findings: mergeFindings([
      ...shared.map((finding) => ({ ...finding, nodeIds: [] })),
      ...reports.flatMap(({ nodeId, nodeFindings }) =>
        nodeFindings.map((finding) => ({ ...finding, nodeIds: [nodeId] })),
      ),
    ]),
    failures: failures.sort(),
    notes: health.nodes
      .filter(({ isBroker, isUp }) => isUp && !isBroker)
      .map(({ nodeId }) => `Node ${nodeId} is no broker. Check it on its host, with sluice doctor --config.`)
      .concat(await checkThrottles(cluster)),
  }
}
