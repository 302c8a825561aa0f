/** Confines the files that connector configs name, because a caller of the REST API writes those configs. */
import { existsSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { confinePath } from '../../../common/config/allowed-paths.ts'
import { realHostPath } from '../../../runtime/node/files/host-files.ts'

export interface FileRules {
  readonly directories: readonly string[]
  /** The worker's own files, which hold its login or its offsets. */
  readonly ownFiles: readonly string[]
}

/** `data` is copied to or from a topic. A key store is only used for TLS. */
export type FileUse = 'data' | 'key-store'

export const NO_FILES: FileRules = { directories: [], ownFiles: [] }

const KEY_FILE = /\.(pem|key|p8|p12|pfx|jks|keystore)$|(^|[\\/])id_(rsa|ecdsa|ed25519)$/i
const PROFILE = /[\\/]sluice[\\/]profiles[\\/]/

function* ancestorsOf(path: string): Generator<string> {
  for (let child = path; dirname(child) !== child; child = dirname(child)) yield dirname(child)
}

/** Directories are known by their content, so that the rule also covers a broker that the worker knows nothing of. */
function protectedKindOf(real: string, use: FileUse, { ownFiles }: FileRules): string | null {
  if (ownFiles.some((file) => realHostPath(file) === real)) return "one of the worker's own files"
  if (PROFILE.test(real)) return 'a profile'
  if (use === 'data' && KEY_FILE.test(real)) return 'a key or a certificate'

  for (const directory of ancestorsOf(real)) {
    const has = (name: string): boolean => existsSync(join(directory, name))
    if (has('meta.properties')) return "in a broker's log directory"
    const holdsKeys = has('ca.pem') && ['admin.properties', 'node.pem', 'service.pem'].some(has)
    const isPublic = basename(real) === 'ca.pem' || (use === 'key-store' && basename(real) === 'client.pem')
    if (holdsKeys && !isPublic) return 'in a directory of sluice security'
  }
  return null
}

/** `real` has no links. No config can lift this rule. */
export function refuseProtected(real: string, use: FileUse, rules: FileRules): void {
  const kind = protectedKindOf(real, use, rules)
  if (kind !== null) throw new Error(`${JSON.stringify(real)} is ${kind}, which connectors cannot use`)
}

export function resolveAllowedPath(path: string, use: FileUse, rules: FileRules): string {
  const real = confinePath(path, rules.directories, realHostPath)
  if (real === null) {
    const allowed = rules.directories.join(', ') || 'none'
    throw new Error(`${JSON.stringify(path)} is outside the worker's allowed.directories (${allowed})`)
  }
  refuseProtected(real, use, rules)
  return real
}
