/** The interface to the process's arguments, environment, standard streams and signals. */
export type Signal = 'SIGINT' | 'SIGTERM' | 'SIGHUP'

export interface Terminal {
  /** Without the program name. */
  readonly arguments: readonly string[]
  readonly environment: Readonly<Record<string, string | undefined>>
  readonly workingDirectory: string
  readonly outputIsTerminal: boolean
  readonly errorIsTerminal: boolean
  readonly inputIsTerminal: boolean
  /** 80 if the output is not a terminal. */
  readonly columns: number
  /** Writes to standard output and resolves when flushed. A broken pipe ends the program without an error. */
  write(text: string | Buffer): Promise<void>
  writeError(text: string): void
  readInput(): AsyncIterable<Buffer>
  /** Prompts for a line without echoing it. Unset if standard input is not a terminal. */
  readonly readSecret?: (prompt: string) => Promise<string>
  readFile(path: string): AsyncIterable<Buffer>
  onSignal(signal: Signal, callback: () => void): void
  /** Keeps the process running when only timers are left. */
  stayAlive(): void
  setExitCode(code: number): void
  exit(code: number): never
}
