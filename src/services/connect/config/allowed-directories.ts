/** Confines the files that connector configs name, because whoever reaches the REST API writes those configs. */
import { lstat, realpath } from 'node:fs/promises'
import { basename, dirname, join, resolve, sep } from 'node:path'

/** Resolves the links of a path whose last parts need not exist. */
async function realPathOf(path: string): Promise<string> {
  try {
    return await realpath(path)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
    // Creating the file would follow the link.
    if ((await lstat(path).catch(() => null))?.isSymbolicLink())
      throw new Error(`${path} is a link to a missing file`)
    return join(await realPathOf(dirname(path)), basename(path))
  }
}

export class AllowedDirectories {
  readonly #directories: readonly string[]
  readonly #configName: string

  constructor(directories: readonly string[], configName: string) {
    this.#directories = directories.map((directory) => resolve(directory))
    this.#configName = configName
  }

  async resolve(path: string): Promise<string> {
    const real = await realPathOf(resolve(path))
    for (const directory of this.#directories) {
      const root = await realPathOf(directory)
      if (real === root || real.startsWith(root.endsWith(sep) ? root : root + sep)) return real
    }
    const allowed = this.#directories.join(', ') || 'none'
    throw new Error(`${JSON.stringify(path)} is outside the worker's ${this.#configName} (${allowed})`)
  }
}
