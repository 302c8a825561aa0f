/** Confirms that an action has succeeded. */
import { CircleCheck } from 'lucide-react'
import { visible } from '../lib/format.ts'
import { createStore } from '../lib/store.ts'

const SHOWN_MS = 5_000
const message = createStore<string | null>(null)
let timer: number | undefined

export function showToast(text: string): void {
  message.set(visible(text))
  clearTimeout(timer)
  timer = setTimeout(() => message.set(null), SHOWN_MS)
}

export function Toasts() {
  const text = message.useValue()
  return (
    <div className="toasts" role="status">
      {text !== null && (
        <div key={text}>
          <CircleCheck />
          {text}
        </div>
      )}
    </div>
  )
}
