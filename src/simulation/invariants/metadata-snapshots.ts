/** A metadata snapshot ends at a batch of the final log, and loads as the image that the log produces up to there. */
import { loadedSnapshot } from '../../broker/quorum/log/snapshot-manager.ts'
import type { MetadataImage } from '../../coordination/metadata/image/image.ts'
import { decodeSnapshot } from '../../storage/log/metadata-snapshots.ts'
import type { History } from '../history.ts'

export function snapshotsMatchMetadataLog({ metadataSnapshots, metadataStates }: History): string[] {
  const states = new Map(metadataStates.map((state) => [state.endOffset, state]))
  return metadataSnapshots.flatMap(({ node, endOffset, epoch, bytes }) => {
    const name = `the snapshot of node ${node} at offset ${endOffset} of epoch ${epoch}`
    const state = states.get(endOffset)
    if (state?.epoch !== epoch) return `${name} ends at no batch of the final metadata log`

    // A fault may have altered the file before it was observed.
    const content = decodeSnapshot(bytes)
    if (content === null) return []
    const { image } = loadedSnapshot({ endOffset, epoch, ...content })
    return (Object.keys(image) as (keyof MetadataImage)[])
      .filter((part) => textOf(image[part]) !== textOf(state.image[part]))
      .map((part) => `${name} differs from the log in its ${part}`)
  })
}

/** Ignores the order of maps, sets and fields, which depends on how an image was built. */
function textOf(value: unknown): string {
  if (typeof value !== 'object' || value === null) return String(value)
  if (Array.isArray(value) || value instanceof Uint8Array) return `[${Array.from(value, textOf)}]`
  const entries = Symbol.iterator in value ? [...(value as Iterable<unknown>)] : Object.entries(value)
  return `{${entries.map(textOf).sort()}}`
}
