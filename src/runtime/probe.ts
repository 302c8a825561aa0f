/**
 * Probes an address to distinguish a dead process from an unresponsive one.
 *
 * A dying process closes its sockets one by one, so its listener may briefly accept connections and then
 * reset them. An accepted connection therefore counts only if it delivers data or stays open for a while.
 * Otherwise the probe retries.
 */

import type { Clock } from './clock.ts'
import type { Connection, Network } from './network.ts'
import { systemErrorCode } from './system-error.ts'

/**
 * How long a probe's connection must stay open to prove a live process, and the back-off before another
 * attempt.
 */
const PROBE_OBSERVE_MS = 30
const PROBE_RETRY_MS = 2

/**
 * `refused`: the host is up and the process is gone. `unreachable`: a timeout or another error, which proves
 * nothing.
 */
export type ProbeResult = 'listening' | 'refused' | 'unreachable'

/** Takes at most `limitMs`, plus the time to observe the last connection. Never rejects. */
export async function probeAddress(
  { clock, network }: { readonly clock: Clock; readonly network: Pick<Network, 'connect'> },
  host: string,
  port: number,
  limitMs: number,
): Promise<ProbeResult> {
  const deadlineMs = clock.monotonicMs() + limitMs
  for (;;) {
    let connection: Connection
    try {
      connection = await network.connect(host, port, Math.max(1, deadlineMs - clock.monotonicMs()))
    } catch (error) {
      return systemErrorCode(error) === 'ECONNREFUSED' ? 'refused' : 'unreachable'
    }
    // A process that keeps accepting and closing connections is alive.
    if ((await staysOpen(connection, clock)) || clock.monotonicMs() >= deadlineMs) return 'listening'
    await new Promise<void>((resolve) => clock.schedule(PROBE_RETRY_MS, resolve))
  }
}

function staysOpen(connection: Connection, clock: Clock): Promise<boolean> {
  return new Promise((resolve) => {
    const finish = (isAlive: boolean): void => {
      timer.cancel()
      connection.destroy()
      resolve(isAlive)
    }
    const timer = clock.schedule(PROBE_OBSERVE_MS, () => finish(true))
    const memory = Buffer.alloc(1_024)
    connection.start({
      nextBuffer: () => memory,
      received: () => finish(true),
      drained() {},
      closed: () => finish(false),
    })
  })
}
