import type { ComponentFailure } from '../model/tick.ts';

/** A component's error as /state, the health routes and the status line show it. */
export function componentFailureText({ component, message }: ComponentFailure): string {
  return `${component}: ${message}`;
}
