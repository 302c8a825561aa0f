/** Reports a lost controller quorum to the commands that would otherwise hang or show stale metadata. */
import { fetchStaleWarning } from '../../admin-tools/stale-metadata.ts'
import { type Cluster, clusterHealth } from '../../client/internal.ts'
import { type DescribeHealthResponse, describeHealth } from '../../protocol/extensions/describe-health.ts'
import type { Terminal } from '../../runtime/terminal.ts'
import { warn } from '../output.ts'

const HEALTH_TIMEOUT_MS = 4_000
/** Longer than an election. With the start of the process, the error comes within 5 s. */
const PATIENCE_MS = 3_500
const POLL_MS = 250

/** Null if the broker does not report its health, as Kafka does not, or if the user may not see it. */
export async function healthIfServed(cluster: Cluster): Promise<DescribeHealthResponse | null> {
  // If no broker is reachable, the caller's own request reports that.
  return clusterHealth(cluster, HEALTH_TIMEOUT_MS).catch(() => null)
}

export async function warnIfStale(terminal: Terminal, cluster: Cluster): Promise<void> {
  const warning = await fetchStaleWarning(cluster)
  if (warning !== null) warn(terminal, warning)
}

/** Runs `read`, which needs the controller. Rejects if it is still pending while the broker sees no quorum. */
export async function withQuorum<T>(
  terminal: Terminal,
  cluster: Cluster,
  read: () => Promise<T>,
): Promise<T> {
  const { clock } = cluster.world
  const deadlineMs = clock.monotonicMs() + PATIENCE_MS
  const first = await healthIfServed(cluster)
  if (first === null) return read()

  // A broker serves a connection's requests in order, so a health request would wait behind the one that hangs.
  // For the same reason, the lane must know the broker's address beforehand.
  await cluster.retrying(() => cluster.refresh([]))
  const lane = cluster.lane()
  const poll = async (): Promise<DescribeHealthResponse> =>
    (await lane.connection(first.reportingNodeId)).request(describeHealth, {})
  let isPending = true
  const reading = read().finally(() => {
    isPending = false
  })

  const watch = async (): Promise<T> => {
    while (isPending) {
      await cluster.pause(POLL_MS)
      // The command's own request reports a broker that is unreachable.
      const health = isPending && clock.monotonicMs() >= deadlineMs ? await poll().catch(() => null) : null
      if (health?.quorumProblem)
        throw new Error(`${health.quorumProblem} For details, run: sluice cluster health`)
    }
    return reading
  }

  try {
    const result = await Promise.race([reading, watch()])
    // A controller that has lost its followers still responds until it resigns.
    if (first.quorumProblem !== null) await warnIfStale(terminal, cluster)
    return result
  } finally {
    await lane.close()
  }
}
