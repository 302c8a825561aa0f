import { describe, expect, it } from 'vitest'
import { completeSwaps, planLeftoverFiles } from '../../../src/storage/recovery/leftover-files.ts'
import { parseSegmentFileName, segmentFileName } from '../../../src/storage/segment/segment-names.ts'

function files(...names: string[]) {
  return names.map((name) => ({ name, sizeBytes: 1, modifiedMs: 0 }))
}

function at(offset: number, role: 'log' | 'index' | 'timeindex' | 'snapshot', stage = ''): string {
  return segmentFileName(offset, role) + stage
}

describe('leftover files at startup', () => {
  it('parses segment file names', () => {
    expect(at(42, 'log')).toBe('00000000000000000042.log')
    expect(parseSegmentFileName('00000000000000000042.txnindex.swap')).toEqual({
      offset: 42,
      role: 'txnindex',
      stage: 'swap',
    })
    for (const name of [
      '42.log',
      '00000000000000000042.tmp',
      '00000000000000000042-0000000001.checkpoint',
      'x',
    ]) {
      expect(parseSegmentFileName(name)).toBeNull()
    }
  })

  it('removes .deleted, .cleaned and .tmp files', () => {
    const listing = files(
      at(0, 'log'),
      at(0, 'index'),
      at(0, 'log', '.cleaned'),
      at(0, 'index', '.cleaned'),
      at(5, 'log', '.deleted'),
      'leader-epoch-checkpoint.tmp',
    )
    expect(completeSwaps(listing)).toEqual([])
    expect(planLeftoverFiles(listing, []).steps).toEqual([
      { kind: 'remove', name: at(0, 'log', '.cleaned') },
      { kind: 'remove', name: at(0, 'index', '.cleaned') },
      { kind: 'remove', name: at(5, 'log', '.deleted') },
      { kind: 'remove', name: 'leader-epoch-checkpoint.tmp' },
    ])
  })

  it('drops a swap whose log file was not renamed yet', () => {
    const listing = files(at(0, 'log'), at(0, 'index', '.swap'), at(0, 'log', '.cleaned'))
    expect(completeSwaps(listing)).toEqual([])
    expect(planLeftoverFiles(listing, []).steps).toEqual([
      { kind: 'remove', name: at(0, 'index', '.swap') },
      { kind: 'remove', name: at(0, 'log', '.cleaned') },
    ])
  })

  it('completes a swap, removing the replaced segments first and keeping snapshots', () => {
    const listing = files(
      at(0, 'log'),
      at(0, 'index'),
      at(10, 'log'),
      at(10, 'snapshot'),
      at(20, 'log'),
      at(0, 'index', '.swap'),
      at(0, 'log', '.swap'),
    )
    expect(completeSwaps(listing)).toEqual([0])
    expect(planLeftoverFiles(listing, [{ baseOffset: 0, nextOffset: 20 }]).steps).toEqual([
      { kind: 'remove', name: at(0, 'index') },
      { kind: 'remove', name: at(0, 'log') },
      { kind: 'remove', name: at(10, 'log') },
      { kind: 'rename', from: at(0, 'index', '.swap'), to: at(0, 'index') },
      { kind: 'rename', from: at(0, 'log', '.swap'), to: at(0, 'log') },
    ])
  })

  it('keeps the new indexes of a swap that crashed before renaming its log file', () => {
    const listing = files(at(0, 'index'), at(0, 'log', '.swap'), at(20, 'log'))
    expect(planLeftoverFiles(listing, [{ baseOffset: 0, nextOffset: 20 }]).steps).toEqual([
      { kind: 'rename', from: at(0, 'log', '.swap'), to: at(0, 'log') },
    ])
  })

  it('removes indexes without a log', () => {
    expect(planLeftoverFiles(files(at(0, 'log'), at(7, 'timeindex')), []).steps).toEqual([
      { kind: 'remove', name: at(7, 'timeindex') },
    ])
  })
})
