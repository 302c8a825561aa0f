/** Reads the log of a stopped broker without recovering or changing it. */
import { type Disk, joinPath } from '../../runtime/disk.ts'
import { BufferPool } from '../segment/buffer-pool.ts'
import { OpenFiles, PooledFile } from '../segment/open-files.ts'
import { parseSegmentFileName, segmentFileName } from '../segment/segment-names.ts'
import { type SegmentScanResult, scanSegment } from '../segment/segment-scan.ts'

export class OfflineLogReader {
  readonly #disk: Disk
  readonly #path: string
  readonly #baseOffsets: readonly number[]

  /** `path` is the partition's directory. All methods throw `DiskError`. */
  constructor(disk: Disk, path: string) {
    this.#disk = disk
    this.#path = path
    this.#baseOffsets = disk
      .list(path)
      .flatMap(({ name }) => {
        const file = parseSegmentFileName(name)
        return file?.role === 'log' && file.stage === 'live' ? [file.offset] : []
      })
      .sort((a, b) => a - b)
  }

  get startOffset(): number {
    return this.#baseOffsets[0] ?? 0
  }

  /** The offset after the last valid batch of the last segment. */
  endOffset(): number {
    const last = this.#baseOffsets.at(-1)
    return last === undefined ? 0 : this.#scan(last).nextOffset
  }

  #scan(baseOffset: number): SegmentScanResult {
    const path = joinPath(this.#path, segmentFileName(baseOffset, 'log'))
    const file = new PooledFile(new OpenFiles(this.#disk, 1), path)
    const endPosition = this.#disk.status(path)?.sizeBytes ?? 0
    try {
      return scanSegment(file, new BufferPool(), {
        startPosition: 0,
        endPosition,
        offsetMin: baseOffset,
        visit: () => true,
      })
    } finally {
      file.close()
    }
  }
}
