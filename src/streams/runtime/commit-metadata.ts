/** What a task stores with its committed offsets. A tool that resets the offsets clears it. */

export interface CommitMetadata {
  readonly streamTimeMs: number
  /** The end of each changelog at this commit, by `changelogKey`. A restore must reach it. */
  readonly changelogs: Readonly<Record<string, number>>
}

/** The default of `offset.metadata.max.bytes`. */
const LENGTH_MAX = 4_096

export function changelogKey(topicId: string): string {
  return topicId.slice(0, 8)
}

export function encodeCommitMetadata(metadata: CommitMetadata): string {
  const text = JSON.stringify(metadata)
  return text.length <= LENGTH_MAX ? text : JSON.stringify({ ...metadata, changelogs: {} })
}

/** Merges the metadata of a task's partitions, and ignores what another program wrote. */
export function decodeCommitMetadata(texts: readonly string[]): CommitMetadata {
  let streamTimeMs = -1
  const changelogs: Record<string, number> = {}
  for (const text of texts.filter((one) => one.startsWith('{"streamTimeMs":'))) {
    const metadata = JSON.parse(text) as CommitMetadata
    streamTimeMs = Math.max(streamTimeMs, metadata.streamTimeMs)
    for (const [key, offset] of Object.entries(metadata.changelogs))
      changelogs[key] = Math.max(offset, changelogs[key] ?? 0)
  }
  return { streamTimeMs, changelogs }
}
