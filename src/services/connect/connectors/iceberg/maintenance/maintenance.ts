/** Keeps the table small, in the background of one task. It commits like any other writer, so a zombie's round is harmless. */
import { messageOf } from '../../../../../common/errors.ts'
import type { TaskContext } from '../../../api/index.ts'
import type { Table } from '../table.ts'
import { Expiry } from './expiry.ts'
import { Merger } from './merger.ts'

export class Maintenance {
  /** It never rejects. */
  running: Promise<void> | null = null
  readonly #context: TaskContext
  readonly #steps: Readonly<Record<string, { run(table: Table): Promise<void> }>>

  constructor(context: TaskContext) {
    this.#context = context
    this.#steps = { 'merge files': new Merger(context), 'expire snapshots': new Expiry(context) }
  }

  /** Does nothing while a round is running. */
  start(table: Table): void {
    this.running ??= this.#runRound(table).finally(() => {
      this.running = null
    })
  }

  /** A failure stops neither the other step nor the task's commits. */
  async #runRound(table: Table): Promise<void> {
    const { signal, setWarning } = this.#context
    for (const [what, step] of Object.entries(this.#steps))
      try {
        await step.run(table)
        setWarning(what, null)
      } catch (error) {
        if (signal.aborted) return
        setWarning(what, `Cannot ${what}: ${messageOf(error)}`)
      }
  }
}
