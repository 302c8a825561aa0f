/** A status line for long work. It is drawn only on a terminal, so logs and pipes stay clean. */
import type { Timer } from '../runtime/clock.ts'
import type { CliContext } from './context.ts'
import { CLEAR_LINE, escapeControls } from './output.ts'

const REDRAW_MS = 500

/** Runs `work`, and meanwhile redraws `status` on standard error. A null status hides the line. */
export async function withProgress<T>(
  { terminal, world }: CliContext,
  status: (elapsedMs: number) => string | null,
  work: (redraw: () => void) => Promise<T>,
): Promise<T> {
  if (!terminal.errorIsTerminal) return work(() => {})
  const startMs = world.clock.monotonicMs()
  let isDrawn = false
  const draw = (text: string | null): void => {
    // A line that wraps cannot be overwritten.
    if (text !== null || isDrawn)
      terminal.writeError(CLEAR_LINE + escapeControls(text ?? '').slice(0, (terminal.columns || 80) - 1))
    isDrawn = text !== null
  }
  const redraw = (): void => draw(status(world.clock.monotonicMs() - startMs))
  const onTimer = (): void => {
    redraw()
    timer = world.clock.schedule(REDRAW_MS, onTimer)
  }
  let timer: Timer = world.clock.schedule(REDRAW_MS, onTimer)
  try {
    return await work(redraw)
  } finally {
    timer.cancel()
    draw(null)
  }
}

export function perSecond(amount: number, elapsedMs: number): number {
  return elapsedMs > 0 ? Math.round((amount * 1_000) / elapsedMs) : 0
}
