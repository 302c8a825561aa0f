import { handOverRecords } from '../../../src/coordination/health/hand-over.ts'
import type { Impairment, ImpairmentCause } from '../../../src/coordination/health/impairments.ts'
import { SLUICE_BROKER_MARKER } from '../../../src/coordination/metadata/feature-support.ts'
import type { MetadataImage } from '../../../src/coordination/metadata/image/image.ts'
import { applied, cluster, node, withTopic } from '../metadata/support.ts'

export function withBroker(image: MetadataImage, id: number, change: object): MetadataImage {
  return { ...image, brokers: image.brokers.with(id, { ...image.brokers.get(id), ...change }) }
}

export function withMarker(image: MetadataImage, id: number, level: number): MetadataImage {
  const marker = { name: SLUICE_BROKER_MARKER.name, minSupportedVersion: 0, maxSupportedVersion: level }
  return withBroker(image, id, { features: [marker] })
}

/** Three current brokers, and the topic `t` on replicas 1, 2, 3 with a min ISR of 2. */
export function threeBrokers(configs = { 'min.insync.replicas': '2' }): MetadataImage {
  const image = withTopic(cluster(null, null, null), 't', { assignments: [[1, 2, 3]], configs })
  return [1, 2, 3].reduce((next, id) => withMarker(next, id, SLUICE_BROKER_MARKER.max), image)
}

export function impairment(cause: ImpairmentCause, directoryIds: string[] | null = null): Impairment {
  return { cause, message: cause, directoryIds }
}

export function impaired(
  image: MetadataImage,
  wanted: Record<number, ImpairmentCause | Impairment>,
): MetadataImage {
  const entries = Object.entries(wanted).map(([id, one]) => [
    Number(id),
    [typeof one === 'string' ? impairment(one) : one],
  ])
  return applied(image, handOverRecords(image, new Map(entries), node))
}
