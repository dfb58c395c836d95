/** Event to deliver. */
export interface OutgoingEvent {
  /** ID of the event. It is the same for each delivery, so receivers can detect duplicates. */
  readonly id: string;
  /** Event as JSON text. */
  readonly body: string;
}

/** Receiver of events. */
export interface Destination {
  readonly name: string;
  /** Type of the destination, such as `webhook`. It is the last part of its ARN. */
  readonly type: string;
  /**
   * Resolves when the receiver has acknowledged the event. The event is then deleted from the queue. Nobody waits for
   * the result after the signal has aborted, so the delivery must then end by itself within seconds. Deliveries
   * that run at the same time are about different objects.
   * @throws any error if it was not acknowledged; it will be delivered again
   */
  deliver(event: OutgoingEvent, signal: AbortSignal): Promise<void>;
  close(): Promise<void>;
}
