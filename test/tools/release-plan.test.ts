import { describe, expect, it } from 'vitest'
import { invariants } from '../../src/simulation/invariants/index.ts'
import { runSteps } from '../../tools/release/schedule.ts'
import { judge, LOSSLESS_INVARIANTS, objectionTo } from '../../tools/release/seed-failures.ts'
import { firstSeedOf, stepsOf } from '../../tools/release/steps.ts'
import { faults } from '../faults/main.ts'

describe('the steps', () => {
  const steps = stepsOf('1.2.3')
  const commands = steps.map(({ command }) => command).join('\n')

  it('run fault scenarios that exist, and 600 seeds that depend only on the version', () => {
    const scenarios = [...commands.matchAll(/faults -- (\S+)/g)].map(([, name]) => name)
    expect(scenarios).toHaveLength(13)
    expect(Object.keys(faults.scenarios)).toEqual(expect.arrayContaining(scenarios))
    expect(commands).toContain(`--seeds 600 --from ${firstSeedOf('1.2.3')} `)
    expect(Math.abs(firstSeedOf('1.2.3') - firstSeedOf('1.2.4'))).toBeGreaterThan(600)
  })

  it.each([1, 2, 3])('fill %i cores, without steps that disturb each other', async (cores) => {
    const running = new Set()
    const together = []
    const run = async (step) => {
      together.push([...running.add(step)])
      for (let turns = step.command.length; turns > 0; turns--) await null
      return running.delete(step)
    }
    const failed = await runSteps(steps, run, cores)

    expect({ failed, count: together.length }).toEqual({ failed: [], count: steps.length })
    expect(Math.max(...together.map(({ length }) => length))).toBe(cores)
    for (const group of together.filter(({ length }) => length > 1)) {
      const used = group.flatMap(({ uses = [] }) => uses)
      expect(used).toEqual([...new Set(used)])
      expect(group.filter(({ isFinal }) => isFinal)).toEqual([])

      const foreground = group.filter(({ runs }) => runs !== 'background')
      expect(group.length - foreground.length).toBeLessThanOrEqual(1)
      if (foreground.some(({ runs }) => runs === 'alone')) expect(foreground).toHaveLength(1)
    }
    expect(together.slice(-3).map(([{ name }]) => name)).toEqual(['seed-failures', 'pack', 'install'])
  })
})

describe('a failed seed', () => {
  const stall = { seed: 7, violations: ['liveness: no leader'], faults: ['kill', 'bit rot'] }
  const loss = { ...stall, violations: [...stall.violations, 'no lost writes: offset 3'] }
  const inFirstRow = { ...stall, faults: ['kill', 'partition', 'freeze'] }
  const entry = { seed: 7, cause: 'The repaired replica is not eligible.', row: 2, fault: 'bit rot' }

  it.each([
    ['with only faults of the first row', inFirstRow, { ...entry, fault: 'kill' }, 'first row'],
    ['whose entry has the first row', stall, { ...entry, row: 1 }, 'first row'],
    ['without an entry', stall, undefined, 'no entry'],
    ['whose entry has no cause', stall, { ...entry, cause: '' }, 'needs a cause'],
    ['whose entry has no row', stall, { ...entry, row: undefined }, 'needs a cause, and a row'],
    [
      'whose entry blames a fault of the first row',
      stall,
      { ...entry, fault: 'kill' },
      'these faults: bit rot',
    ],
    ['that loses records within the promise', loss, entry, 'may lose records'],
    ['that loses records after a promised fault, whatever its row', loss, { ...entry, row: 5 }, 'may lose'],
    ['that aborted', { ...stall, violations: ['run aborted: TypeError'] }, entry, 'may lose records'],
  ])('stops the release %s', (_name, failure, known, objection) => {
    expect(objectionTo(failure, known)).toContain(objection)
  })

  it('is listed with its entry if it stalls beyond the first row, or loses records beyond the promise', () => {
    const fault = 'misdirected write'
    expect(objectionTo({ ...loss, faults: [fault] }, { ...entry, row: 5, fault })).toBeNull()
    expect(judge({ from: 1, count: 200, failures: [stall] }, [entry])).toEqual({
      hasPassed: true,
      lines: [
        '1 of 200 simulator seeds from 1 failed (0.50 %).',
        '',
        '- Seed 7: liveness: no leader',
        '  Row 2, after the fault "bit rot". The repaired replica is not eligible.',
      ],
    })
    expect(judge({ from: 1, count: 200, failures: [{ ...stall, seed: 8 }, stall] }, [entry]).hasPassed).toBe(
      false,
    )
  })

  it('among fresh seeds needs no entry, unless it is in the first row or may lose records', () => {
    const passes = (failure) => judge({ from: 1, count: 9, failures: [failure] }, 'fresh').hasPassed
    expect([stall, loss, inFirstRow].map(passes)).toEqual([true, false, false])
  })

  it('is judged by the names of invariants that exist', () => {
    expect(Object.keys(invariants)).toEqual(expect.arrayContaining([...LOSSLESS_INVARIANTS]))
  })
})
