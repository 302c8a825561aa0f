/**
 * The cordons that the controller imposes (KIP-1066), and the removed brokers that get one if they return.
 *
 * The operator removes broker 4, which was only frozen, and plans to switch its host off. Broker 4 resumes and registers again. Any
 * replica placed there would vanish with the host, so the controller cordons it. A new broker 4 has other directory ids, and gets no
 * cordon. The metadata keeps the old ids until a broker 4 registers.
 */

import { configResourceType } from '../configs/definition.ts'
import { type BrokerImage, configsOf, type MetadataImage } from './image/image.ts'
import { privateResourceType } from './private-resources.ts'
import type { MetadataRecord } from './record.ts'

const CORDON = { type: configResourceType.broker, name: 'cordoned.log.dirs' } as const
const REMOVED_DIRECTORIES = { type: privateResourceType.removedBrokers, name: 'directories' } as const
const ALL_DIRECTORIES = '*'

type Key = typeof CORDON | typeof REMOVED_DIRECTORIES

function read(image: MetadataImage, brokerId: number, { type, name }: Key): string | null {
  return configsOf(image, { type, name: String(brokerId) }).get(name) ?? null
}

function write(image: MetadataImage, brokerId: number, key: Key, value: string | null): MetadataRecord[] {
  if (read(image, brokerId, key) === value) return []
  const resource = { resourceType: key.type, resourceName: String(brokerId) }
  return [{ type: 'ConfigRecord', value: { ...resource, name: key.name, value } }]
}

/** Whether the broker's dynamic config cordons all its directories. The broker itself may not have applied that yet. */
export function isCordonedByConfig(image: MetadataImage, brokerId: number): boolean {
  return read(image, brokerId, CORDON) === ALL_DIRECTORIES
}

/** Replaces the broker's cordon, which must not apply to a successor, with the ids of its directories. */
export function removalRecords(image: MetadataImage, { id, directories }: BrokerImage): MetadataRecord[] {
  return [...write(image, id, CORDON, null), ...write(image, id, REMOVED_DIRECTORIES, directories.join())]
}

/** Decides whether a broker that registers is cordoned as a whole, and forgets the removal of its id. */
export function cordonAtRegistration(
  image: MetadataImage,
  brokerId: number,
  directories: readonly string[],
): { readonly isCordoned: boolean; readonly records: readonly MetadataRecord[] } {
  const removed = read(image, brokerId, REMOVED_DIRECTORIES)?.split(',') ?? []
  // An earlier version, as the controller, registers the broker and leaves the ids. It may have been in use since.
  const isReturning = !image.brokers.has(brokerId) && directories.some((id) => removed.includes(id))
  return {
    isCordoned: isReturning || isCordonedByConfig(image, brokerId),
    records: [
      ...write(image, brokerId, REMOVED_DIRECTORIES, null),
      ...(isReturning ? write(image, brokerId, CORDON, ALL_DIRECTORIES) : []),
    ],
  }
}
