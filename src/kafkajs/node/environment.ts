/** What the layer takes from the process: environment variables, the console and the time of day. */

export function environmentVariable(name: string): string | undefined {
  return process.env[name]
}

export function printLine(method: 'error' | 'warn' | 'info' | 'log', line: string): void {
  console[method](line)
}

/** For timestamps only. Delays use the client's clock. */
export function wallMs(): number {
  return Date.now()
}

/** For the partitioners, which programs create without a client. */
export function randomBelow(limit: number): number {
  return Math.floor(Math.random() * limit)
}
