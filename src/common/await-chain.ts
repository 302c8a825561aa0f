/**
 * Lets a handler await the call that stops its consumer, although that call waits for the handler.
 *
 * V8's asynchronous stack trace lists the functions that await the current one, and costs nothing until it is read.
 * `AsyncLocalStorage` would not show whether the handler awaits the call or only starts it.
 *
 * The trace ends at a promise with several listeners, and at an `await` that a compiler has turned into a generator.
 */

interface Scheduler {
  schedule(delayMs: number, callback: () => void): { cancel(): void }
}

/** A handler may keep the promise and await it later, so the check repeats. */
const CHECK_INTERVAL_MS_MAX = 250

let frameCount = 0

export function newFrameName(): string {
  return `sluiceHandler${frameCount++}`
}

/** Makes an async function appear under `name` in stack traces, also after minification. */
export function nameFrame<Caller extends (...values: never[]) => Promise<unknown>>(
  caller: Caller,
  name: string,
): Caller {
  return Object.defineProperty(caller, 'name', { value: name })
}

function awaitingFrames(): readonly string[] {
  const { stackTraceLimit, prepareStackTrace } = Error
  // A source map hook would rename the frames. Unlike an assignment, `Reflect.set` tolerates a frozen `Error`.
  Reflect.set(Error, 'stackTraceLimit', Number.POSITIVE_INFINITY)
  Reflect.set(Error, 'prepareStackTrace', (_: Error, frames: NodeJS.CallSite[]) =>
    frames.map((frame) => frame.getFunctionName()).join(),
  )
  try {
    return String(new Error().stack).match(/sluiceHandler\d+/g) ?? []
  } finally {
    Reflect.set(Error, 'stackTraceLimit', stackTraceLimit)
    Reflect.set(Error, 'prepareStackTrace', prepareStackTrace)
  }
}

/**
 * Settles like `work`, or resolves earlier when `isBlocked` returns true. That receives the named frames that await the
 * result. The work continues then, and its error is dropped.
 */
export async function waitUnlessBlocked(
  work: Promise<void>,
  clock: Scheduler,
  isBlocked: (frames: readonly string[]) => boolean,
): Promise<void> {
  let isSettled = false
  let wake = (): void => {}
  const onSettled = (): void => {
    isSettled = true
    wake()
  }
  work.then(onSettled, onSettled)

  for (let delayMs = 1; ; delayMs = Math.min(2 * delayMs, CHECK_INTERVAL_MS_MAX)) {
    await new Promise<void>((resolve) => {
      const timer = clock.schedule(delayMs, resolve)
      wake = () => {
        timer.cancel()
        resolve()
      }
    })
    if (isSettled) return work
    if (isBlocked(awaitingFrames())) return
  }
}
