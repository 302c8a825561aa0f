/**
 * One broker's time as the backup leader. The term ends with the first change of the backup state that fails, or whose outcome
 * is unknown.
 */

import { type BackupState, backupStateOf } from '../../coordination/backup/backup-state.ts'
import { ownCatalogsOf } from '../../coordination/backup/own-catalogs.ts'
import { errorCode, errorName } from '../../protocol/errors.ts'
import type { UpdateBackupRequest } from '../../protocol/extensions/backup.ts'
import { pause } from '../../runtime/scheduling/waiting.ts'
import { updateBackupCommand } from '../controller/commands/object-store-commands.ts'
import { BackupError } from '../object-store/errors.ts'
import type { StoreServices } from '../object-store/services.ts'

/** Epochs rise by a random step, so that a copy of the cluster does not write its catalogs to the same keys. */
const EPOCH_STEP_MAX = 10_000
const APPLY_POLL_MS = 2
const APPLY_WAIT_MS_MAX = 5_000

export class LeaderTerm {
  readonly #services: StoreServices
  #state: BackupState
  #isOver = false

  private constructor(services: StoreServices) {
    this.#services = services
    this.#state = backupStateOf(services.quorum.image)
  }

  /** Fences all earlier leaders. */
  static async begin(services: StoreServices): Promise<LeaderTerm> {
    const term = new LeaderTerm(services)
    const { clock, random } = services.world
    const epoch = term.state.epoch + 1 + random.below(EPOCH_STEP_MAX)
    const sinceMs = term.state.sinceMs ?? (services.settings.boolean('backup.enable') ? clock.wallMs() : null)
    await term.commit({ epoch, sinceMs, catalogs: { ...ownCatalogsOf(term.state), epoch } })
    return term
  }

  get state(): BackupState {
    return this.#state
  }

  get isOver(): boolean {
    return this.#isOver
  }

  /** Ends the term, and has the next one start a new backup. */
  async abandonBackup(problem: string): Promise<void> {
    await this.commit({ identity: '', newestPointMs: null, problem })
    this.#isOver = true
  }

  /**
   * Resolves when this broker's image has the change. That proves that no other term had begun when it was called, and that the
   * image has everything that was committed by then.
   */
  async commit(changes: Partial<BackupState>, topics: UpdateBackupRequest['topics'] = []): Promise<void> {
    const { controller, quorum, world } = this.#services
    if (this.#isOver) throw new Error('This broker is no longer the backup leader')
    const expectedRevision = this.#state.revision
    const state = { ...this.#state, ...changes, revision: expectedRevision + 1 }

    const request = { expectedRevision, state: JSON.stringify(state), topics }
    const { errorCode: code, errorMessage } = await controller.call(updateBackupCommand, 0, request)
    if (code !== errorCode.NONE) {
      this.#isOver = true
      throw new BackupError(code, errorMessage ?? errorName(code))
    }
    this.#state = state

    const deadlineMs = world.clock.monotonicMs() + APPLY_WAIT_MS_MAX
    while (backupStateOf(quorum.image).revision < state.revision) {
      if (world.clock.monotonicMs() > deadlineMs) throw new Error("The backup leader's metadata is stale")
      await pause(world.clock, APPLY_POLL_MS)
    }
  }
}
