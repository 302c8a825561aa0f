/**
 * The file in which `sluice start --brokers` records the brokers of a host.
 *
 * It makes a later start run every broker that may hold replicas, whatever that start asks for.
 */

import { messageOf } from '../../../common/errors.ts'
import { type Disk, joinPath } from '../../../runtime/disk.ts'
import { limits } from '../../../runtime/limits.ts'
import { replaceFileSync } from '../../../storage/atomic-file.ts'
import { JSON_TRAILER, jsonWithChecksum, verifiedContent } from '../../../storage/checksums/text-checksum.ts'
import { META_PROPERTIES_FILE } from '../../../storage/directories/meta-properties.ts'
import type { ReadFile } from '../sources/config-entry.ts'

/** In each directory of the first broker, this one holds those of the others. No partition can have this name. */
export const BROKERS_DIRECTORY = 'brokers'
const LAYOUT_FILE = 'host.json'
const VERSION = 1

export interface StoredBroker {
  readonly id: number
  readonly listeners: readonly string[]
  readonly directories: readonly string[]
  /** The broker may have been cordoned in order to remove it. */
  readonly isDraining: boolean
}

export interface HostLayout {
  readonly hostId: string
  /** The number of brokers that was asked for. `brokers` is longer until the others are drained. */
  readonly count: number
  readonly brokers: readonly StoredBroker[]
}

/** Null if no directory has a layout. Throws if one is invalid, or if no copy can be read. */
export function readLayout(
  disk: Pick<Disk, 'status'>,
  logDirectories: readonly string[],
  readFile: ReadFile,
): HostLayout | null {
  let unreadable: string | null = null
  for (const directory of logDirectories) {
    const path = joinPath(directory, BROKERS_DIRECTORY, LAYOUT_FILE)
    let content: Buffer | null = null
    try {
      content = readFile(path)
      if (content !== null) return decodeLayout(content)
    } catch (error) {
      if (content !== null)
        throw new Error(
          `${path} is invalid: ${messageOf(error)}. Repair it, or delete it and start with the highest --brokers that this host has had`,
        )
      if (hasEntry(disk, directory, BROKERS_DIRECTORY))
        unreadable ??= `cannot read ${path}: ${messageOf(error)}`
    }
  }
  // Starting without the other brokers would leave their partitions offline.
  if (unreadable !== null) throw new Error(unreadable)
  return null
}

/** Whether a broker has used the directory. */
export function isFormatted(disk: Pick<Disk, 'status'>, directory: string): boolean {
  return hasEntry(disk, directory, META_PROPERTIES_FILE)
}

/** False for a directory that has failed as a whole. The broker reports that, and may run without it. */
function hasEntry(disk: Pick<Disk, 'status'>, directory: string, name: string): boolean {
  try {
    return disk.status(joinPath(directory, name)) !== null
  } catch {
    return false
  }
}

function decodeLayout(content: Buffer): HostLayout {
  // A change of more than one bit counts as an operator's edit.
  const verified = verifiedContent(content, JSON_TRAILER) ?? content
  const { version, hostId, count, brokers } = JSON.parse(verified.toString()) ?? {}
  if (version !== VERSION) throw new Error(`its version is not ${VERSION}`)
  const isValid =
    typeof hostId === 'string' &&
    Array.isArray(brokers) &&
    brokers.length <= limits.hostBrokersMax &&
    brokers.every((broker) => Number.isInteger(broker?.id)) &&
    Number.isInteger(count) &&
    count >= 1 &&
    count <= brokers.length
  if (!isValid) throw new Error('hostId, count and brokers do not describe a host')
  return { hostId, count, brokers }
}

/** Writes a copy to each directory, so that the layout survives the loss of a disk. Throws if none takes it. */
export function writeLayout(disk: Disk, logDirectories: readonly string[], layout: HostLayout): void {
  const content = jsonWithChecksum(JSON.stringify({ version: VERSION, ...layout }, null, 2))
  const failures: string[] = []
  for (const directory of logDirectories) {
    try {
      disk.makeDirectory(joinPath(directory, BROKERS_DIRECTORY))
      disk.syncDirectorySync(directory)
      replaceFileSync(disk, joinPath(directory, BROKERS_DIRECTORY, LAYOUT_FILE), content)
    } catch (error) {
      failures.push(messageOf(error))
    }
  }
  if (failures.length === logDirectories.length)
    throw new Error(`cannot store the brokers of this host: ${failures.join('; ')}`)
}
