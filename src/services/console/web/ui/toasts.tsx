/** Reports the outcome of an action whose form has closed. */
import { CircleAlert, CircleCheck } from 'lucide-react'
import { visible } from '../lib/format.ts'
import { createStore } from '../lib/store.ts'

const SHOWN_MS = { good: 5_000, bad: 20_000 }
const message = createStore<{ readonly text: string; readonly tone: 'good' | 'bad' } | null>(null)
let timer: number | undefined

export function showToast(text: string, tone: 'good' | 'bad' = 'good'): void {
  message.set({ text: visible(text), tone })
  clearTimeout(timer)
  timer = setTimeout(() => message.set(null), SHOWN_MS[tone])
}

export function Toasts() {
  const { text, tone } = message.useValue() ?? {}
  return (
    <div className="toasts" role="status">
      {text !== undefined && (
        <div key={text} data-tone={tone}>
          {tone === 'bad' ? <CircleAlert /> : <CircleCheck />}
          {text}
        </div>
      )}
    </div>
  )
}
