/**
 * A min-heap of timers, ordered by due time and then by creation. It reads no clock.
 *
 * Almost every timer of a broker is cancelled, because its request completes first. Adding and cancelling
 * must therefore be cheap and retain no memory. One system timer, or virtual time, drives the whole heap.
 */
import type { Timer } from '../clock.ts'

const NOT_IN_HEAP = -1

class HeapTimer implements Timer {
  readonly dueMs: number
  readonly order: number
  /** Index in the heap; `NOT_IN_HEAP` after it ran or was cancelled. */
  index = NOT_IN_HEAP
  #heap: TimerHeap | null
  #callback: (() => void) | null

  constructor(heap: TimerHeap, dueMs: number, order: number, callback: () => void) {
    this.#heap = heap
    this.dueMs = dueMs
    this.order = order
    this.#callback = callback
  }

  cancel(): void {
    this.#heap?.remove(this)
    this.#heap = null
    this.#callback = null
  }

  /** Call after removing it from the heap. */
  run(): void {
    const callback = this.#callback
    this.#heap = null
    this.#callback = null
    callback?.()
  }
}

function isBefore(one: HeapTimer, other: HeapTimer): boolean {
  return one.dueMs === other.dueMs ? one.order < other.order : one.dueMs < other.dueMs
}

export class TimerHeap {
  readonly #timers: HeapTimer[] = []
  readonly #onEmpty: () => void
  #nextOrder = 0

  /** `onEmpty` is called when the last timer is cancelled. */
  constructor(onEmpty: () => void = () => {}) {
    this.#onEmpty = onEmpty
  }

  get size(): number {
    return this.#timers.length
  }

  /** Infinity if the heap is empty. */
  get earliestMs(): number {
    return this.#timers[0]?.dueMs ?? Number.POSITIVE_INFINITY
  }

  add(dueMs: number, callback: () => void): Timer {
    const timer = new HeapTimer(this, dueMs, this.#nextOrder++, callback)
    this.#timers.push(timer)
    this.#siftUp(timer, this.#timers.length - 1)
    return timer
  }

  /** Runs the earliest timer if it is due, and returns whether it was. */
  runOne(nowMs: number): boolean {
    const timer = this.#timers[0]
    if (timer === undefined || timer.dueMs > nowMs) return false
    this.#unlink(timer)
    timer.run()
    return true
  }

  remove(timer: HeapTimer): void {
    if (timer.index === NOT_IN_HEAP) return
    this.#unlink(timer)
    if (this.#timers.length === 0) this.#onEmpty()
  }

  #unlink(timer: HeapTimer): void {
    const { index } = timer
    timer.index = NOT_IN_HEAP
    const last = this.#timers.pop()
    if (last === undefined || last === timer) return
    this.#siftUp(last, index)
    this.#siftDown(last, last.index)
  }

  #siftUp(timer: HeapTimer, from: number): void {
    let index = from
    while (index > 0) {
      const parentIndex = (index - 1) >> 1
      const parent = this.#timers[parentIndex] as HeapTimer
      if (isBefore(parent, timer)) break
      this.#put(parent, index)
      index = parentIndex
    }
    this.#put(timer, index)
  }

  #siftDown(timer: HeapTimer, from: number): void {
    let index = from
    for (;;) {
      let childIndex = 2 * index + 1
      const left = this.#timers[childIndex]
      if (left === undefined) break
      const right = this.#timers[childIndex + 1]
      let child = left
      if (right !== undefined && isBefore(right, left)) {
        child = right
        childIndex++
      }
      if (isBefore(timer, child)) break
      this.#put(child, index)
      index = childIndex
    }
    this.#put(timer, index)
  }

  #put(timer: HeapTimer, index: number): void {
    this.#timers[index] = timer
    timer.index = index
  }
}
