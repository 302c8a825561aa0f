/** Connects the `sluice mirror` commands to the mirror. */
import type { MirrorHost, MirrorOptions } from '../cli/mirror/mirror.ts'
import type { Terminal } from '../runtime/terminal.ts'
import { startMirror } from '../services/connect/mirror/mirror.ts'
import { readMirrorConfig } from '../services/connect/mirror/mirror-config.ts'
import { mirrorStatus } from '../services/connect/mirror/status.ts'
import { serve } from './service-process.ts'

export async function startMirrorProcess(terminal: Terminal, options: MirrorOptions): Promise<void> {
  const { flows, service } = await readMirrorConfig(options)
  await serve(terminal, 'mirror', service, (log) => startMirror(flows, service, log))
}

export const readMirrorStatus: MirrorHost['status'] = async (options, query) => {
  const { flows } = await readMirrorConfig(options)
  return await Promise.all(flows.map((flow) => mirrorStatus(flow, query)))
}
