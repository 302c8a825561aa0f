/** The one way to submit a form. */
import { focusManager, useMutation } from '@tanstack/react-query'
import { type FormEvent, useEffect, useRef } from 'react'
import { forgetSubmissions, queryClient } from '../lib/api.ts'
import { showToast } from './toasts.tsx'

interface Submission {
  readonly isPending: boolean
  readonly error: Error | null
  clearError(): void
  onSubmit(event: FormEvent<HTMLFormElement>): void
}

/** `execute` runs until it has succeeded once. It resolves to the message that says what happened, or to null. */
export function useSubmission(
  execute: (form: FormData) => Promise<string | null>,
  onDone?: () => void,
): Submission {
  // Not state, which a second click could precede.
  const form = useRef({ isLocked: false, isShown: true }).current
  useEffect(() => {
    form.isShown = true
    return () => {
      form.isShown = false
      forgetSubmissions()
    }
  }, [form])

  const { mutate, isPending, error, reset } = useMutation({
    // The form may hold a password.
    gcTime: 0,
    async mutationFn(data: FormData) {
      // A poll could ask for an object that is just being deleted. So polling pauses, and the polls in flight end.
      focusManager.setFocused(false)
      void queryClient.cancelQueries({ predicate: ({ state }) => state.data !== undefined })
      try {
        const message = await execute(data)
        if (message === null) form.isLocked = false
        else showToast(message)
        if (message !== null && form.isShown) onDone?.()
      } catch (failure) {
        form.isLocked = false
        if (!form.isShown) showToast((failure as Error).message, 'bad')
        throw failure
      } finally {
        // After the render that removes the page of a deleted object.
        setTimeout(() => {
          focusManager.setFocused(undefined)
          void queryClient.invalidateQueries()
        })
      }
    },
  })
  return {
    isPending,
    error,
    clearError() {
      if (error !== null) reset()
    },
    onSubmit(event) {
      event.preventDefault()
      if (form.isLocked) return
      form.isLocked = true
      mutate(new FormData(event.currentTarget))
    },
  }
}
