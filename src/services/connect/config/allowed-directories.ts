/** Confines the files that connector configs name, because any caller of the REST API may write those configs. */
import { confinePath } from '../../../common/paths.ts'
import { realHostPath } from '../../../runtime/node/host-files.ts'

export function resolveAllowedPath(path: string, directories: readonly string[]): string {
  const real = confinePath(path, directories, realHostPath)
  if (real !== null) return real
  const allowed = directories.join(', ') || 'none'
  throw new Error(`${JSON.stringify(path)} is outside the worker's allowed.directories (${allowed})`)
}
