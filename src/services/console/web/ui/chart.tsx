/** A line chart over time. Its legend shows the values under the pointer, or else the latest. */
import 'uplot/dist/uPlot.min.css'
import { useEffect, useRef, useState } from 'react'
import uPlot from 'uplot'
import type { Chart } from '../../api/views.ts'
import { bytes, compact, localTime } from '../lib/format.ts'
import { Card } from './layout.tsx'

type Unit = 'records' | 'rate' | 'bytes'

/** A canvas cannot follow the theme's variables, so these suit both themes. */
const COLORS = ['#14a3b8', '#9b7bf0', '#e8913a', '#4caf6e', '#e5688f', '#5b8def']
const AXIS = { stroke: '#78838f', font: '11px Inter, system-ui, sans-serif', ticks: { show: false } }
const GRID = { stroke: '#8894a226', width: 1 }
const HEIGHT = 168
const SPAN_SECONDS_MIN = 60
const LEGEND_ITEMS_MAX = 6
const BYTE_STEPS = Array.from({ length: 56 }, (_, power) => 2 ** power)
const FORMATS = {
  records: compact,
  rate: (value: number | null) => (value === null ? compact(value) : `${compact(value)}/s`),
  bytes,
}

const colorOf = (index: number): string => COLORS[index % COLORS.length] as string

function optionsOf(seriesCount: number, unit: Unit, onCursor: (index: number | null) => void): uPlot.Options {
  const clock = (seconds: number, step: number): string =>
    localTime(seconds * 1_000).slice(11, step < 60 ? 19 : 16)
  return {
    width: 0,
    height: HEIGHT,
    padding: [8, 22, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false, y: false } },
    scales: {
      x: { range: (_plot, min, max) => [Math.min(min, max - SPAN_SECONDS_MIN), max] },
      y: { range: (_plot, _min, max) => [0, Math.max(4, max * 1.15)] },
    },
    axes: [
      {
        ...AXIS,
        size: 26,
        space: 80,
        grid: { show: false },
        values: (_plot, ticks, _axis, _space, step) => ticks.map((tick) => clock(tick, step)),
      },
      {
        ...AXIS,
        size: unit === 'bytes' ? 68 : 52,
        space: 32,
        grid: GRID,
        values: (_plot, ticks) => ticks.map(unit === 'bytes' ? bytes : compact),
        ...(unit === 'bytes' && { incrs: BYTE_STEPS }),
      },
    ],
    series: [
      {},
      ...Array.from({ length: seriesCount }, (_, index) => ({
        stroke: colorOf(index),
        width: 1.75,
        points: { show: false },
        ...(seriesCount <= 2 && { fill: `${colorOf(index)}1a` }),
      })),
    ],
    hooks: { setCursor: [({ cursor }) => onCursor(cursor.idx ?? null)] },
  }
}

function Plot({
  chart,
  unit,
  label,
  onCursor,
}: {
  readonly chart: Chart
  readonly unit: Unit
  readonly label: string
  readonly onCursor: (index: number | null) => void
}) {
  const host = useRef<HTMLDivElement>(null)
  const [plot, setPlot] = useState<uPlot | null>(null)
  const seriesCount = chart.series.length
  useEffect(() => {
    const element = host.current as HTMLDivElement
    const created = new uPlot(
      { ...optionsOf(seriesCount, unit, onCursor), width: element.clientWidth },
      undefined,
      element,
    )
    const observer = new ResizeObserver(() => created.setSize({ width: element.clientWidth, height: HEIGHT }))
    observer.observe(element)
    setPlot(created)
    return () => {
      observer.disconnect()
      created.destroy()
    }
  }, [seriesCount, unit, onCursor])
  useEffect(() => {
    if (plot?.series.length !== chart.series.length + 1) return
    plot.setData([chart.timesMs.map((ms) => ms / 1_000), ...chart.series.map(({ values }) => [...values])])
  }, [plot, chart])
  return <div ref={host} className="plot" role="img" aria-label={`Chart: ${label}`} />
}

export function ChartCard({
  title,
  chart,
  unit,
}: {
  readonly title: string
  readonly chart: Chart | undefined
  readonly unit: Unit
}) {
  const [cursor, setCursor] = useState<number | null>(null)
  const hasLine = chart?.series.some(({ values }) => values.filter((value) => value !== null).length > 1)
  const isCollecting = (chart?.timesMs.length ?? 0) < 3
  const timeMs = cursor === null ? undefined : chart?.timesMs[cursor]
  return (
    <Card
      title={title}
      tools={timeMs !== undefined && <span className="muted end">{localTime(timeMs).slice(11, 19)}</span>}
    >
      <ul className="legend">
        {chart?.series.slice(0, LEGEND_ITEMS_MAX).map(({ label, values }, index) => (
          <li key={label}>
            <i style={{ background: colorOf(index) }} />
            {label} <b>{FORMATS[unit](values.at(cursor ?? -1) ?? null)}</b>
          </li>
        ))}
      </ul>
      {chart && hasLine ? (
        <Plot chart={chart} unit={unit} label={title} onCursor={setCursor} />
      ) : (
        <p className="plot placeholder">
          {isCollecting ? 'Collecting samples…' : 'Nothing to show, or no right to see it'}
        </p>
      )}
    </Card>
  )
}
