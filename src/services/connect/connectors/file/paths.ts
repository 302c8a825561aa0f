/** Refuses a file outside the allowed directories when the connector is created, and not only when its task starts. */
import type { ConfigProblems, PluginContext } from '../../api/index.ts'

export function checkPath(path: string, context: PluginContext): Promise<ConfigProblems> {
  return context.resolvePath(path).then(
    () => ({}),
    (error: Error) => ({ file: error.message }),
  )
}
