/** Bounds the time and the stack of a walk over schemas, which can be recursive or exponential in their size. */
import { WORK_DEPTH_MAX, WORK_STEPS_MAX } from './limits.ts'

export class WorkLimitError extends Error {
  override readonly name = 'WorkLimitError'
}

export class WorkBudget {
  #stepsLeft: number
  #depth = 0

  constructor(steps = WORK_STEPS_MAX) {
    this.#stepsLeft = steps
  }

  spend(steps = 1): void {
    this.#stepsLeft -= steps
    if (this.#stepsLeft < 0) throw new WorkLimitError('it takes too many steps')
  }

  /** Runs one level of a recursion. */
  descend<T>(work: () => T): T {
    this.spend()
    if (this.#depth >= WORK_DEPTH_MAX)
      throw new WorkLimitError(`it goes more than ${WORK_DEPTH_MAX} levels deep`)
    this.#depth++
    try {
      return work()
    } finally {
      this.#depth--
    }
  }
}
