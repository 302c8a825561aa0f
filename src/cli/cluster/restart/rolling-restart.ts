/** Executes the steps of a rolling restart one at a time: reserve a safe node, run the command, wait until it is in sync. */
import { abortable, type Cluster, clusterHealth, type Lane, quorumOf } from '../../../client/internal.ts'
import { bestEffort } from '../../../common/errors.ts'
import { listTopics } from '../../../common/reports/restart-impact.ts'
import type { Shell } from '../../../runtime/shell.ts'
import { type CliContext, describeError } from '../../context.ts'
import { escapeControls, warn } from '../../output.ts'
import { withProgress } from '../../progress.ts'
import { HEALTH_TIMEOUT_MS, NodeWatch } from './node-watch.ts'
import { inRestartOrder, type NodeHealth, type RestartStep } from './plan.ts'
import { RestartReservation } from './reservation.ts'

/** Shorter than the start of a process, so that a dedicated controller is seen while it is down. */
const POLL_MS = 200
/** A command may only signal the node. Its controlled shutdown then takes up to 25 s. */
const STOP_WAIT_MS = 30_000
/** How long the report of a failure or an interruption waits for the release of the reservation. */
const RELEASE_WAIT_MS = 2_000

export interface RestartOptions {
  readonly shell: Pick<Shell, 'run'>
  /** For each wait. The command itself has no limit. */
  readonly timeoutMs: number
  readonly signal: AbortSignal
}

interface Candidate {
  readonly step: RestartStep
  readonly watches: readonly NodeWatch[]
  readonly nodes: readonly NodeHealth[]
}

interface Restarted {
  readonly step: RestartStep
  readonly wasDown: boolean
}

export class RollingRestart {
  readonly #context: CliContext
  readonly #cluster: Cluster
  readonly #lane: Lane
  readonly #options: RestartOptions
  readonly #reservation: RestartReservation
  #pending: readonly RestartStep[]
  #hasRunCommand = false
  /** From the start of a command until its effect is known. One that has failed or was interrupted may still stop its node. */
  #mayStopNode = false

  constructor(context: CliContext, cluster: Cluster, steps: readonly RestartStep[], options: RestartOptions) {
    this.#context = context
    this.#cluster = cluster
    this.#lane = cluster.lane()
    this.#pending = steps
    this.#options = options
    this.#reservation = new RestartReservation(cluster, context.terminal)
  }

  /** The ids of the unfinished steps, starting with the current one. */
  get pendingIds(): number[] {
    return this.#pending.map(({ id }) => id)
  }

  /** Whether the current step's command has started. */
  get hasRunCommand(): boolean {
    return this.#hasRunCommand
  }

  /** Rejects at the first trouble, and leaves the step pending. */
  async restartNext(): Promise<Restarted> {
    try {
      const restarted = await this.#restart()
      await this.#reservation.release()
      return restarted
    } catch (error) {
      this.#reservation.abandon()
      await Promise.race([bestEffort(this.#releaseIfSafe()), this.#cluster.pause(RELEASE_WAIT_MS)])
      throw error
    }
  }

  /** Once the cluster reports the node as down, the health check alone keeps other restarts from stopping a second one. */
  async #releaseIfSafe(): Promise<void> {
    if (this.#mayStopNode) {
      const { nodes } = await clusterHealth(this.#cluster, RELEASE_WAIT_MS)
      if (nodes.some(({ nodeId, isUp }) => isUp && nodeId === this.pendingIds[0])) return
    }
    await this.#reservation.release()
  }

  async #restart(): Promise<Restarted> {
    const { terminal } = this.#context
    const { step, watches, nodes } = await this.#awaitSafeCandidate()
    const topics = new Set(nodes.flatMap(({ interruptedTopics }) => interruptedTopics))
    const count = Math.max(topics.size, ...nodes.map((node) => node.interruptedTopicCount))
    if (count > 0)
      warn(terminal, `Writes to ${listTopics([...topics], count)} stop while node ${step.id} is down`)

    terminal.writeError(`Node ${step.id}: ${escapeControls(step.command)}\n`)
    this.#hasRunCommand = true
    await this.#runUntilStopped(
      step,
      watches.filter((_watch, index) => nodes[index]?.isUp),
    )
    await this.#awaitInSync(step, watches)

    this.#pending = this.#pending.slice(1)
    this.#hasRunCommand = false
    return { step, wasDown: nodes[0]?.isUp === false }
  }

  /** Chooses again at each poll, because the controller can change meanwhile. */
  async #awaitSafeCandidate(): Promise<Candidate> {
    let candidate: Candidate | undefined
    await this.#waitUntil('safe to stop', this.#options.timeoutMs, async () => {
      const health = await clusterHealth(this.#cluster, HEALTH_TIMEOUT_MS, 'always')
      if (health.quorumProblem !== null) return health.quorumProblem
      const { quorum } = await quorumOf(this.#cluster)
      this.#pending = inRestartOrder(this.#pending, health, quorum.leaderId)

      const step = this.#pending[0] as RestartStep
      const watches = step.nodeIds.map((id) => new NodeWatch(this.#cluster, this.#lane, id))
      const fetchObstacle = async (): Promise<string | null> => {
        const nodes = await Promise.all(watches.map((watch) => watch.fetchBeforeRestart()))
        candidate = { step, watches, nodes }
        // A node's own report is the latest, but only the survey has the links between the other nodes.
        const surveyed = health.nodes.filter(({ nodeId }) => step.nodeIds.includes(nodeId))
        return (
          [...nodes, ...surveyed].find(({ restartObstacle }) => restartObstacle !== null)?.restartObstacle ??
          null
        )
      }
      // Only the check under the reservation counts. The one before it keeps a restart that must wait from blocking the
      // restart of the node that it waits for.
      const obstacle = (await fetchObstacle()) ?? (await this.#reservation.take(step.id))
      if (obstacle !== null) return obstacle
      const lateObstacle = await fetchObstacle().catch(describeError)
      if (lateObstacle !== null) await this.#reservation.release()
      return lateObstacle
    })
    return candidate as Candidate
  }

  /**
   * A node that keeps running ends the rolling restart. If the command only takes effect later, the next one would stop a
   * second node.
   */
  async #runUntilStopped({ command }: RestartStep, runningBefore: readonly NodeWatch[]): Promise<void> {
    const { shell, signal, timeoutMs } = this.#options
    const running = new Set(runningBefore)
    const poll = async (): Promise<void> => {
      // Without a report from the cluster, the node is not known to have stopped.
      for (const watch of running) if (await watch.checkStopped().catch(() => false)) running.delete(watch)
    }

    let hasExited = false
    const pollUntilExit = async (): Promise<void> => {
      while (running.size > 0 && !hasExited && !this.#cluster.isClosed) {
        await poll()
        await this.#cluster.pause(POLL_MS)
      }
    }
    void pollUntilExit()
    this.#mayStopNode = true
    const failure = await abortable(shell.run(command), signal).finally(() => {
      hasExited = true
    })
    if (failure !== null) throw new Error(`its command failed with ${failure}`)

    await this.#waitUntil('restarted', Math.min(timeoutMs, STOP_WAIT_MS), async () => {
      await poll()
      return running.size === 0
        ? null
        : 'the command succeeded, but the node kept running. Compose\'s "up" leaves an unchanged service alone.'
    }).finally(() => {
      this.#mayStopNode = signal.aborted
    })
  }

  async #awaitInSync({ id }: RestartStep, watches: readonly NodeWatch[]): Promise<void> {
    await this.#waitUntil('back in sync', this.#options.timeoutMs, async () => {
      for (const watch of watches) {
        const problem = await watch.fetchSyncProblem()
        if (problem !== null) return problem
      }
      const { quorum } = await quorumOf(this.#cluster)
      const voter = quorum.currentVoters.find(({ replicaId }) => replicaId === id)
      return voter !== undefined && voter.logEndOffset < quorum.highWatermark
        ? 'its metadata log is behind'
        : null
    })
  }

  /** `fetchObstacle` returns null when the wait is over. Its errors are obstacles too, because brokers come and go. */
  #waitUntil(state: string, timeoutMs: number, fetchObstacle: () => Promise<string | null>): Promise<void> {
    const { clock } = this.#context.world
    const { signal } = this.#options
    const deadlineMs = clock.monotonicMs() + timeoutMs
    let obstacle: string | null = null
    const status = (elapsedMs: number): string | null =>
      obstacle &&
      `Node ${this.pendingIds[0]} is not ${state} after ${Math.round(elapsedMs / 1_000)} s: ${obstacle}`

    return withProgress(this.#context, status, async () => {
      for (;;) {
        obstacle = await abortable(fetchObstacle().catch(describeError), signal)
        if (obstacle === null) return
        if (clock.monotonicMs() >= deadlineMs)
          throw new Error(`it is not ${state} after ${timeoutMs / 1_000} s: ${obstacle}`)
        await abortable(this.#cluster.pause(POLL_MS), signal)
      }
    })
  }
}
