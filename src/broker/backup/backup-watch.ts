/**
 * Logs that backups have stopped, and has the backup leader record in the metadata whether its configs turn them off.
 *
 * It runs on every broker, because `object.store.url` may have been dropped together with `backup.enable`.
 */
import { backupLeaderOf, backupStateOf } from '../../coordination/backup/backup-state.ts'
import { backupStopOf, stopProblem } from '../../coordination/backup/backup-status.ts'
import { updateBackupCommand } from '../controller/commands/object-store-commands.ts'
import type { StoreServices } from '../object-store/services.ts'

type Services = Pick<StoreServices, 'quorum' | 'config' | 'controller' | 'world'>

export class BackupWatch {
  readonly #services: Services
  #loggedProblem: string | null = null
  #isCommitting = false

  constructor(services: Services) {
    this.#services = services
  }

  onMetadataChanged(): void {
    const { quorum, config, world } = this.#services
    const leaderId = backupLeaderOf(quorum.image)
    if (leaderId < 0) return

    const problem = stopProblem(quorum.image, config)
    if (problem !== null && problem !== this.#loggedProblem) world.log.warn(problem)
    this.#loggedProblem = problem

    if (!this.#isCommitting && leaderId === config.nodeId) void this.#maybeCommit()
  }

  /** The next change of the metadata repeats a commit that has failed. */
  async #maybeCommit(): Promise<void> {
    const { quorum, config, controller } = this.#services
    const { image } = quorum
    const before = backupStateOf(image)
    const stop = backupStopOf(image, config)
    if (stop?.brokerId === before.stop?.brokerId && stop?.isIntended === before.stop?.isIntended) return

    const state = JSON.stringify({ ...before, stop, revision: before.revision + 1 })
    this.#isCommitting = true
    await controller.call(updateBackupCommand, 0, { expectedRevision: before.revision, state, topics: [] })
    this.#isCommitting = false
    if (quorum.image !== image) this.onMetadataChanged()
  }
}
