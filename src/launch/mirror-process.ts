/** Connects the `sluice mirror` commands to the mirror. */

import type { MirrorHost, MirrorOptions } from '../cli/mirror/mirror.ts'
import { keepRecordsYoung } from '../runtime/node/process/heap.ts'
import { createNodeClock } from '../runtime/node/timers/clock.ts'
import { repeat } from '../runtime/scheduling/waiting.ts'
import type { Terminal } from '../runtime/terminal.ts'
import { nodeServiceWorld } from '../services/common/world.ts'
import { startMirror } from '../services/connect/mirror/mirror.ts'
import { readMirrorConfig } from '../services/connect/mirror/mirror-config.ts'
import { mirrorStatus } from '../services/connect/mirror/status.ts'
import { serve } from './service-process.ts'

export async function startMirrorProcess(terminal: Terminal, options: MirrorOptions): Promise<void> {
  keepRecordsYoung()
  const { flows, service } = await readMirrorConfig(options, nodeServiceWorld)
  await serve(terminal, 'mirror', service, (log) =>
    startMirror(flows, { config: service, log, world: nodeServiceWorld }),
  )
}

export const readMirrorStatus: MirrorHost['status'] = async (options, query) => {
  const { flows } = await readMirrorConfig(options, nodeServiceWorld)
  // A service's timers keep no process alive, and the status waits for the source to be quiet.
  const keepAlive = repeat(createNodeClock({ keepsAlive: true }), 60_000, () => {})
  const statuses = flows.map((flow) => mirrorStatus(flow, query, nodeServiceWorld))
  return await Promise.all(statuses).finally(() => keepAlive.cancel())
}
