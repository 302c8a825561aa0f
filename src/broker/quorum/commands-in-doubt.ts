/**
 * Holds the commands that were uncommitted when this node lost leadership, until the log shows their outcome.
 *
 * A command has committed if its offset is applied and its entry still has the original epoch (Raft's log
 * matching property). Failing it at once with NOT_CONTROLLER would make the client retry and then, for
 * example, find that its own topic already exists. Commands with no outcome after `COMMAND_IN_DOUBT_MS` fail
 * anyway.
 */
import type { Clock, Timer } from '../../runtime/clock.ts'
import { NotController } from './errors.ts'
import type { DecidedCommand } from './proposals.ts'

/**
 * How long a deposed controller waits to learn whether its successor committed a change. It is below the
 * caller's timeout.
 */
const COMMAND_IN_DOUBT_MS = 250

export interface LogEpochs {
  readonly endOffset: number
  epochBefore(offset: number): number
}

type Outcome = 'committed' | 'lost' | 'unknown'

export class CommandsInDoubt {
  readonly #clock: Clock
  readonly #log: LogEpochs
  /** All from the same epoch. */
  #commands: readonly DecidedCommand[] = []
  #epoch = -1
  #timer: Timer | null = null

  constructor(clock: Clock, log: LogEpochs) {
    this.#clock = clock
    this.#log = log
  }

  /** `epoch` is the leader epoch that has just ended. */
  add(commands: readonly DecidedCommand[], epoch: number): void {
    this.reject(leadershipLost())
    if (commands.length === 0) return
    this.#commands = commands
    this.#epoch = epoch
    this.#timer = this.#clock.schedule(COMMAND_IN_DOUBT_MS, () => this.reject(leadershipLost()))
  }

  /** Call when the log or the applied offset has changed. */
  maybeComplete(appliedOffset: number): void {
    if (this.#commands.length === 0) return
    const unknown: DecidedCommand[] = []
    for (const command of this.#commands) {
      const outcome = this.#outcomeOf(command, appliedOffset)
      if (outcome === 'committed') command.settle()
      else if (outcome === 'lost') command.reject(leadershipLost())
      else unknown.push(command)
    }
    this.#commands = unknown
    if (unknown.length === 0) this.#timer?.cancel()
  }

  reject(error: Error): void {
    this.#timer?.cancel()
    const commands = this.#commands
    this.#commands = []
    for (const { reject } of commands) reject(error)
  }

  #outcomeOf({ endOffset }: DecidedCommand, appliedOffset: number): Outcome {
    // The outcome of an entry that a snapshot has replaced can never be known, so it counts as lost too.
    if (this.#log.endOffset < endOffset || this.#log.epochBefore(endOffset) !== this.#epoch) return 'lost'
    return appliedOffset >= endOffset ? 'committed' : 'unknown'
  }
}

function leadershipLost(): NotController {
  return new NotController(-1, 'leadership was lost before the change was committed')
}
