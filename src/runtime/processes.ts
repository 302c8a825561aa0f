/** Child processes of this program, for running several nodes on one machine. */
import type { Signal, Terminal } from './terminal.ts'

export interface StartedProcess {
  signal(signal: Signal): void
}

export interface ProcessListener {
  /** One line of the child's standard output. Its standard error is inherited. */
  onLine(text: string): void
  /** Called once. `cause` names the exit code, the signal or the spawn error. */
  onExit(isClean: boolean, cause: string): void
}

export interface Processes {
  /**
   * Starts this program with other arguments. The child has `SLUICE_SUPERVISED=true`, and its standard input ends when this
   * process does, even after SIGKILL.
   */
  start(
    programArguments: readonly string[],
    listener: ProcessListener,
    environment?: Readonly<Record<string, string>>,
  ): StartedProcess
}

/**
 * In a child: the supervisor never writes to standard input, so the first read completes when it exits. The read keeps the
 * process alive until `signal` aborts, which also calls `callback`.
 */
export function onSupervisorExit(terminal: Terminal, callback: () => void, signal?: AbortSignal): void {
  if (terminal.environment.SLUICE_SUPERVISED !== 'true') return
  terminal.readInput(signal)[Symbol.asyncIterator]().next().then(callback, callback)
}
