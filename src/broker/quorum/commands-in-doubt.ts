/**
 * Commands whose leader was deposed before they were committed: what becomes of them is the next leader's to say, and the
 * log tells it.
 *
 * An entry is committed when as much is served here and it still stands in the log with the epoch in which it was decided
 * (Raft's log matching). Who is told "not controller" instead asks the next one for the same again, and may hear that its
 * own topic exists already. Where no next leader is heard of, that is told after a moment all the same.
 */
import type { Clock, Timer } from '../../runtime/clock.ts'
import { limits } from '../../runtime/limits.ts'
import { NotController } from './errors.ts'
import type { Decided } from './proposals.ts'

/** Where the log ends, and the epoch of the entry before an offset. */
export interface EpochsOfLog {
  readonly endOffset: number
  epochBefore(offset: number): number
}

type Fate = 'committed' | 'lost' | 'unknown'

export class CommandsInDoubt {
  readonly #clock: Clock
  readonly #log: EpochsOfLog
  /** All of one epoch. */
  #commands: readonly Decided[] = []
  #epoch = -1
  #timer: Timer | null = null

  constructor(clock: Clock, log: EpochsOfLog) {
    this.#clock = clock
    this.#log = log
  }

  /** Decided in `epoch`, which is over. */
  add(commands: readonly Decided[], epoch: number): void {
    this.reject(lost())
    if (commands.length === 0) return
    this.#commands = commands
    this.#epoch = epoch
    this.#timer = this.#clock.schedule(limits.commandInDoubtMs, () => this.reject(lost()))
  }

  /** The log has changed, or more of it is served: everything below `appliedOffset`. */
  look(appliedOffset: number): void {
    if (this.#commands.length === 0) return
    const unknown: Decided[] = []
    for (const command of this.#commands) {
      const fate = this.#fateOf(command, appliedOffset)
      if (fate === 'committed') command.settle()
      else if (fate === 'lost') command.reject(lost())
      else unknown.push(command)
    }
    this.#commands = unknown
    if (unknown.length === 0) this.#timer?.cancel()
  }

  /** Nothing will be known of them. */
  reject(error: Error): void {
    this.#timer?.cancel()
    const commands = this.#commands
    this.#commands = []
    for (const { reject } of commands) reject(error)
  }

  #fateOf({ endOffset }: Decided, appliedOffset: number): Fate {
    // Of what a snapshot has taken the place of nothing is known either, and nothing will be.
    if (this.#log.endOffset < endOffset || this.#log.epochBefore(endOffset) !== this.#epoch) return 'lost'
    return appliedOffset >= endOffset ? 'committed' : 'unknown'
  }
}

function lost(): NotController {
  return new NotController(-1, 'leadership was lost before the change was committed')
}
