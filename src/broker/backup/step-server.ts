/** Executes the requests of the backup leader on this broker. */
import { backupStateOf } from '../../coordination/backup/backup-state.ts'
import { errorCode } from '../../protocol/errors.ts'
import { type StepRequest, type StepResponse, stepAction } from '../../protocol/extensions/backup.ts'
import type { Histogram, MetricsRegistry } from '../../runtime/metrics/metrics.ts'
import type { BackupStore } from '../../storage/backup/backup-store.ts'
import { UnreadableObject } from '../../storage/object-store/blocks.ts'
import { BackupError, RetryableBackupError } from '../object-store/errors.ts'
import type { StoreServices } from '../object-store/services.ts'
import { LocalCut } from './local-cut.ts'
import { PointReader, type WholeCopy } from './restore/point-reader.ts'
import { ImportStep } from './topic-import.ts'
import { type UploadEnvironment, UploadStep } from './uploader.ts'

export type StepResult = Pick<StepResponse, 'partitions' | 'pendingBytes'>

const NOTHING: StepResult = { partitions: [], pendingBytes: 0 }

export class StepServer {
  readonly #env: UploadEnvironment
  readonly #holdTime: Histogram
  #cut: LocalCut | null = null
  /** The catalogs of this backup leader have been found in this broker's store. */
  #checkedTerm = ''
  #imported: { readonly topicId: string; readonly copies: readonly WholeCopy[] } | null = null
  #isImporting = false

  constructor(services: StoreServices, store: BackupStore, metrics: MetricsRegistry) {
    const uploadedBytes = metrics.counter(
      'sluice_backup_uploaded_bytes_total',
      'Record bytes uploaded for backups.',
    )
    this.#env = { services, store, uploadedBytes, logIds: new WeakMap() }
    this.#holdTime = metrics.histogram(
      'sluice_backup_hold_seconds',
      'Time for which a restore point held commits.',
    )
  }

  async execute(request: StepRequest): Promise<StepResult> {
    switch (request.action) {
      case stepAction.hold:
        this.close()
        this.#cut = new LocalCut(request.cutId, this.#env.services, (ms) => this.#holdTime.observe(ms))
        await this.#cut.awaitQuiet(request.offline)
        return NOTHING
      case stepAction.cut:
        return { ...NOTHING, partitions: this.#cutOf(request).take(request.phase) }
      case stepAction.release:
        this.#cutOf(request).release()
        return NOTHING
      case stepAction.upload:
        return await this.#upload(request)
      case stepAction.finish:
        if (this.#cut?.id === request.cutId) this.close()
        return NOTHING
      case stepAction.import:
        return await this.#import(request)
      default:
        throw new BackupError(errorCode.INVALID_REQUEST, `The action ${request.action} is unknown`)
    }
  }

  close(): void {
    this.#cut?.finish()
    this.#cut = null
  }

  #cutOf({ cutId }: StepRequest): LocalCut {
    if (this.#cut?.id !== cutId || this.#cut.isFinished)
      throw new RetryableBackupError('The cut took too long, or was replaced')
    return this.#cut
  }

  async #upload(request: StepRequest): Promise<StepResult> {
    await this.#checkStore(request.catalogKey)
    const cut = request.cutId === '' ? null : this.#cutOf(request)
    cut?.renew()
    return await new UploadStep(this.#env, request, cut).run()
  }

  /** A point would otherwise refer to packs that no restore can find or decrypt. */
  async #checkStore(catalogKey: string): Promise<void> {
    const term = catalogKey.slice(0, catalogKey.lastIndexOf('-'))
    if (term === this.#checkedTerm) return
    await this.#env.store.readCatalog(catalogKey).catch((error: unknown) => {
      if (!(error instanceof UnreadableObject)) throw error
      throw new Error(`${error.message}. Every broker needs the same object store and backup.key.file`)
    })
    this.#checkedTerm = term
  }

  async #import({ topicId }: StepRequest): Promise<StepResult> {
    const { services, store } = this.#env
    const restore = backupStateOf(services.quorum.image).restores.find((one) => one.topicId === topicId)
    // The request of an earlier backup leader may still be running.
    if (restore === undefined || this.#isImporting) return NOTHING

    const reader = new PointReader(store, restore, { checksBatches: true })
    this.#isImporting = true
    try {
      if (this.#imported?.topicId !== topicId) {
        const { partitions } = await store.readManifest(restore.backupId, restore.manifestId)
        const copies: WholeCopy[] = []
        for (const copy of partitions)
          if (copy.topicId === restore.sourceTopicId) copies.push(await reader.fetchWholeCopy(copy))
        this.#imported = { topicId, copies }
      }
      const result = await new ImportStep(services, reader, restore).run(this.#imported.copies)
      if (result.partitions.every(({ isDone }) => isDone)) this.#imported = null
      return result
    } finally {
      this.#isImporting = false
    }
  }
}
