/**
 * A file of the pages that have not reached the usage topic, one per line after the cluster id.
 *
 * When a whole cluster shuts down, the topic becomes unavailable before the brokers have served their last requests.
 */

import { decodePage, encodePage, type UsagePage } from '../../coordination/usage/page.ts'
import { joinPath } from '../../runtime/disk.ts'
import type { World } from '../../runtime/world.ts'
import { AtomicFile, readSmallFile } from '../../storage/atomic-file.ts'
import { JSON_TRAILER, jsonWithChecksum, verifiedContent } from '../../storage/checksums/text-checksum.ts'

const FILE_NAME = 'usage-spool'

/** Logs its failures instead of throwing them: metering must not keep a broker from starting or stopping. */
export class UsageSpool {
  readonly #world: Pick<World, 'disk' | 'log'>
  readonly #file: AtomicFile
  readonly #clusterId: string
  #isEmpty = true

  constructor(world: Pick<World, 'disk' | 'log'>, directory: string, clusterId: string) {
    this.#world = world
    this.#file = new AtomicFile(world.disk, joinPath(directory, FILE_NAME))
    this.#clusterId = clusterId
  }

  read(): UsagePage[] {
    const { disk, log } = this.#world
    const { path } = this.#file
    try {
      const content = readSmallFile(disk, path) ?? Buffer.alloc(0)
      const [clusterId, ...lines] = (verifiedContent(content, JSON_TRAILER) ?? content).toString().split('\n')
      this.#isEmpty = lines.length === 0
      if (clusterId !== this.#clusterId) return []
      const pages = lines.flatMap((line) => decodePage(Buffer.from(line)) ?? [])
      if (pages.length < lines.length) log.warn(`Skipped corrupt lines of ${path}; their usage is lost`)
      return pages
    } catch (error) {
      log.warn(`Cannot read ${path}; its usage is lost`, { reason: String(error) })
      return []
    }
  }

  /** Resolves when the pages are durable. */
  replace(pages: readonly UsagePage[]): Promise<void> {
    if (this.#isEmpty && pages.length === 0) return Promise.resolve()
    this.#isEmpty = false
    const content = (): Buffer =>
      pages.length === 0
        ? Buffer.from(this.#clusterId)
        : jsonWithChecksum([this.#clusterId, ...pages.map(encodePage)].join('\n'))
    return new Promise((resolve) => {
      this.#file.replace(content, (error) => {
        if (error !== null) this.#world.log.warn(`Cannot write ${this.#file.path}`, { reason: error.message })
        else if (!this.#file.isWriting) this.#isEmpty = pages.length === 0
        resolve()
      })
    })
  }
}
