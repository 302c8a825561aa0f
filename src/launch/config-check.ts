/** Runs `sluice doctor --config` on this machine's files and limits. */

import { checkOffline } from '../broker/node/offline/config-check.ts'
import { silentLog } from '../runtime/log.ts'
import { isWritableDirectory } from '../runtime/node/files/host-files.ts'
import { createNodeWorld } from '../runtime/node/world.ts'
import { noPeers } from '../runtime/peers.ts'
import type { Terminal } from '../runtime/terminal.ts'
import { hostConfigSources, type StartOptions } from './broker-process.ts'

export function checkHostConfig(terminal: Terminal, options: StartOptions): ReturnType<typeof checkOffline> {
  return checkOffline(
    hostConfigSources(terminal, options),
    createNodeWorld(silentLog, noPeers),
    isWritableDirectory,
  )
}
