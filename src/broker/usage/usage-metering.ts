/**
 * Meters this broker's traffic and storage, and flushes the totals to the usage topic at an interval.
 *
 * Only leaders count storage, so a partition counts once whatever its replication factor. Pages that cannot be
 * written stay pending, also in the spool file, and are sent again with the next flush.
 */
import { messageOf } from '../../common/errors.ts'
import { isInternalTopic } from '../../coordination/metadata/topic-name.ts'
import { HourMeter } from '../../coordination/usage/hour-meter.ts'
import { HOUR_MS, type UsagePage } from '../../coordination/usage/page.ts'
import type { Timer } from '../../runtime/clock.ts'
import { limits } from '../../runtime/limits.ts'
import type { MetricsRegistry } from '../../runtime/metrics/metrics.ts'
import { randomUuid } from '../../runtime/random.ts'
import type { World } from '../../runtime/world.ts'
import type { Settings } from '../config/settings.ts'
import type { PartitionRegistry } from '../partitions/partition-registry.ts'
import type { UsageSpool } from './usage-spool.ts'

/** Time between samples of the stored bytes. */
const USAGE_SAMPLE_MS = 10_000
const USAGE_FLUSH_GAP_MS = 250

export interface MeteringServices {
  readonly nodeId: number
  readonly world: Pick<World, 'clock' | 'calendar' | 'random' | 'log'>
  readonly metrics: MetricsRegistry
  readonly settings: Pick<Settings, 'number' | 'boolean'>
  readonly partitions: Pick<PartitionRegistry, 'all'>
  readonly spool: Pick<UsageSpool, 'read' | 'replace'>
  /** Resolves when the pages have committed in the usage topic. */
  write(pages: readonly UsagePage[]): Promise<void>
}

export class UsageMetering {
  readonly #services: MeteringServices
  /** The newest version of each page that the topic lacks, by id, oldest page first. */
  readonly #pending = new Map<string, UsagePage>()
  #phase: 'new' | 'started' | 'closed' = 'new'
  /** Null while metering is off. */
  #meter: HourMeter | null = null
  #sampledMs = 0
  #sampleTimer: Timer | null = null
  #flushTimer: Timer | null = null
  #flushIntervalMs = 0
  /** Settles when another flush may begin. */
  #previousFlush: Promise<unknown> = Promise.resolve()
  #nextFlush: Promise<boolean> | null = null
  #unwrittenCount = 0

  constructor(services: MeteringServices) {
    this.#services = services
  }

  get isEnabled(): boolean {
    return this.#meter !== null
  }

  onProduced(topic: string, principal: string, bytes: number): void {
    this.#meter?.addBytesIn(topic, principal, bytes)
  }

  onFetched(topic: string, principal: string, bytes: number): void {
    if (bytes > 0 && !isInternalTopic(topic)) this.#meter?.addBytesOut(topic, principal, bytes)
  }

  /** Call before clients are admitted. */
  start(): void {
    const { spool, metrics } = this.#services
    this.#phase = 'started'
    this.#addPending(spool.read())
    const help = 'Pages of usage that the last flush could not write to the usage topic.'
    metrics.gauge('sluice_usage_unwritten_pages', help, () => this.#unwrittenCount)
    this.onConfigsChanged()
  }

  onConfigsChanged(): void {
    if (this.#phase !== 'started') return
    const { settings, world } = this.#services
    const wasEnabled = this.isEnabled
    if (!settings.boolean('usage.metering.enable')) this.#stopMeter()
    else if (!wasEnabled) {
      this.#meter = this.#newMeter()
      this.#sampledMs = world.calendar.monotonicMs()
      this.#scheduleSample()
    }
    if (this.#flushTimer === null || this.#flushIntervalMs !== settings.number('usage.flush.interval.ms'))
      this.#scheduleFlush()
  }

  /** Resolves with whether the usage topic has everything that was metered before the call. Never rejects. */
  flush(): Promise<boolean> {
    this.#nextFlush ??= this.#previousFlush.then(() => {
      this.#nextFlush = null
      const flushed = this.#flush()
      // Clients can request flushes, so the pause bounds the writes that they cause.
      const pause = new Promise<void>((resolve) =>
        this.#services.world.clock.schedule(USAGE_FLUSH_GAP_MS, resolve),
      )
      this.#previousFlush = Promise.all([flushed, pause])
      return flushed
    })
    return this.#nextFlush
  }

  /** Call after the last request. Saves the rest for the next start. */
  async close(): Promise<void> {
    if (this.#phase !== 'started') return
    this.#phase = 'closed'
    this.#flushTimer?.cancel()
    this.#stopMeter()
    await this.#services.spool.replace([...this.#pending.values()])
  }

  #newMeter(): HourMeter {
    const { nodeId, world } = this.#services
    return new HourMeter(world.clock.wallMs(), `${nodeId}/${randomUuid(world.random)}`)
  }

  #stopMeter(): void {
    this.#sampleTimer?.cancel()
    this.sampleStorage()
    this.#addPending(this.#meter?.takeChangedPages() ?? [])
    this.#meter = null
  }

  /** The timer also ends the hour, so that counting bytes need not read the clock. */
  #scheduleSample(): void {
    const { clock, calendar } = this.#services.world
    const delayMs = Math.min(USAGE_SAMPLE_MS, HOUR_MS - (clock.wallMs() % HOUR_MS))
    this.#sampleTimer = calendar.schedule(delayMs, () => {
      this.sampleStorage()
      const ageMs = clock.wallMs() - (this.#meter?.hourMs ?? 0)
      if (ageMs < 0 || ageMs >= HOUR_MS) {
        this.#addPending(this.#meter?.takeChangedPages() ?? [])
        this.#meter = this.#newMeter()
      }
      this.#scheduleSample()
    })
  }

  /** Counts the time since the last sample. Call it before this broker hands over its partitions. */
  sampleStorage(): void {
    if (this.#meter === null) return
    const nowMs = this.#services.world.calendar.monotonicMs()
    // After a long pause of this process, other brokers have led its partitions and counted that time.
    const durationMs = Math.min(nowMs - this.#sampledMs, 2 * USAGE_SAMPLE_MS)
    this.#sampledMs = nowMs

    for (const { topic, isLeader, log, records } of this.#services.partitions.all()) {
      if (!isLeader || isInternalTopic(topic)) continue
      const remoteBytes = records.state?.sizeBytes ?? 0
      if (log.sizeBytes > 0) this.#meter.addStored(topic, log.sizeBytes, durationMs)
      if (remoteBytes > 0) this.#meter.addRemote(topic, remoteBytes, durationMs)
    }
  }

  #scheduleFlush(): void {
    this.#flushTimer?.cancel()
    this.#flushTimer = null
    if (!this.isEnabled && this.#pending.size === 0) return
    this.#flushIntervalMs = this.#services.settings.number('usage.flush.interval.ms')
    this.#flushTimer = this.#services.world.clock.schedule(this.#flushIntervalMs, () => {
      this.#scheduleFlush()
      void this.flush()
    })
  }

  #addPending(pages: readonly UsagePage[]): void {
    for (const page of pages) this.#pending.set(page.id, page)
    const excess = this.#pending.size - limits.usagePendingPagesMax
    if (excess <= 0) return
    for (const id of [...this.#pending.keys()].slice(0, excess)) this.#pending.delete(id)
    this.#services.world.log.error(`Dropped the oldest ${excess} pages of usage, which could not be written`)
  }

  async #flush(): Promise<boolean> {
    const { write, spool, world } = this.#services
    const isRunning = (): boolean => this.#phase === 'started'
    this.sampleStorage()
    this.#addPending(this.#meter?.takeChangedPages() ?? [])
    const unwritten = [...this.#pending.values()]
    try {
      while (unwritten.length > 0 && isRunning()) {
        const pages = unwritten.slice(0, limits.usagePagesPerWriteMax)
        await write(pages)
        unwritten.splice(0, pages.length)
        for (const page of pages) if (this.#pending.get(page.id) === page) this.#pending.delete(page.id)
      }
    } catch (error) {
      if (this.#unwrittenCount === 0 && isRunning())
        world.log.warn('Cannot write to the usage topic; keeping the usage on disk until that works', {
          reason: messageOf(error),
        })
    }
    this.#unwrittenCount = unwritten.length
    // Also after a success: at the next start, stale pages in the file would replace their newer versions.
    if (isRunning()) await spool.replace([...this.#pending.values()])
    return unwritten.length === 0
  }
}
