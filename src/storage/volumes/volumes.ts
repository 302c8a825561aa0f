/** The volumes of a node's log directories, and the `Disk` through which the node must reach them. */
import type { Timer } from '../../runtime/clock.ts'
import type { Disk } from '../../runtime/disk.ts'
import { limits } from '../../runtime/limits.ts'
import { monitoredDisk } from './monitored-disk.ts'
import { Volume, type VolumeSettings, type VolumeWorld } from './volume.ts'

export class Volumes {
  readonly disk: Disk
  /** The longest path first, because one log directory may lie inside another. */
  readonly all: readonly Volume[]
  readonly #world: VolumeWorld
  #timer: Timer | null = null

  constructor(paths: readonly string[], world: VolumeWorld, settings: VolumeSettings) {
    this.#world = world
    this.all = paths.toSorted((a, b) => b.length - a.length).map((path) => new Volume(path, world, settings))
    this.disk = monitoredDisk(world.disk, (path) => this.of(path))
  }

  of(path: string): Volume | undefined {
    return this.all.find((volume) => path === volume.path || path.startsWith(`${volume.path}/`))
  }

  /** Call once the directories are locked and formatted, because this creates the reserve files. */
  start(): void {
    this.#timer = this.#world.clock.schedule(limits.volumeTickMs, () => this.start())
    for (const volume of this.all) volume.tick()
  }

  stop(): void {
    this.#timer?.cancel()
  }
}
