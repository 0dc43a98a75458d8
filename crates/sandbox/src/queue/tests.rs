use super::*;

const NOW: MonotonicTime = Duration::from_secs(100);

struct TestQueue {
    queue: FairQueue,
    receivers: Vec<oneshot::Receiver<Result<Vec<u8>, JobError>>>,
}

/// A name that ends in `!` is the tenant's urgent queue.
fn key(name: &str) -> QueueKey {
    QueueKey { tenant: name.trim_end_matches('!').to_owned(), is_urgent: name.ends_with('!') }
}

impl TestQueue {
    fn new() -> Self {
        Self { queue: FairQueue::new(2), receivers: Vec::new() }
    }

    /// Adds a job whose id is the number of earlier jobs.
    fn push(&mut self, name: &str, purpose: Purpose) -> Result<(), JobError> {
        let (reply, receiver) = oneshot::channel();
        let job = EncodedJob { name: "test", cpu_limit: Duration::ZERO, frame: vec![0], attachment: None };
        let id = self.receivers.len() as u64;
        self.receivers.push(receiver);
        self.queue.push(&key(name), QueuedJob { id, purpose, job, reply }, NOW)
    }

    fn flood(&mut self, name: &str) {
        (0..100).for_each(|_| self.push(name, Purpose::Accept).unwrap());
    }

    fn start_all(&mut self) -> Vec<QueueKey> {
        std::iter::from_fn(|| self.queue.start_turn()).map(|(key, _)| key).collect()
    }
}

#[test]
fn one_tenant_leaves_a_child_to_the_others() {
    let mut test = TestQueue::new();
    test.flood("a");
    test.flood("a!");
    assert_eq!(test.start_all(), ["a", "a!"].map(key));
    test.flood("b");
    assert_eq!(test.start_all(), [key("b")]);
}

#[test]
fn all_tenants_together_leave_a_child_for_urgent_jobs_and_take_turns() {
    let mut test = TestQueue::new();
    test.flood("a");
    test.flood("b");
    assert_eq!(test.start_all(), ["a", "b"].map(key));
    test.flood("c");
    assert!(!test.queue.has_runnable_jobs());
    test.flood("d!");
    assert_eq!(test.start_all(), [key("d!")]);
    for (finished, next) in [("a", "c"), ("b", "a"), ("c", "b")] {
        test.queue.end_turn(&key(finished), VecDeque::new());
        assert_eq!(test.start_all(), [key(next)]);
    }
}

#[test]
fn deliveries_alternate_with_other_jobs_also_when_each_turn_runs_one_job() {
    let mut test = TestQueue::new();
    for purpose in [Purpose::Accept, Purpose::Accept, Purpose::Accept, Purpose::Delivery, Purpose::Delivery] {
        test.push("a", purpose).unwrap();
    }
    test.receivers[1].close();
    let mut order = Vec::new();
    while let Some((key, mut batch)) = test.queue.start_turn() {
        order.push(batch.pop_front().unwrap().id);
        test.queue.end_turn(&key, batch);
    }
    assert_eq!(order, [3, 0, 4, 2]);
    assert!(!test.queue.has_jobs("a"));
}

#[test]
fn deliveries_that_render_slowly_are_rescheduled_at_the_rate_of_rendering() {
    let mut test = TestQueue::new();
    test.push("a", Purpose::Delivery).unwrap();
    test.push("a", Purpose::Delivery).unwrap();
    test.queue.record_cost(&key("a"), Duration::from_millis(400), NOW);
    for delay_ms in [500, 600, 700] {
        let retry_after = Duration::from_millis(delay_ms);
        assert_eq!(test.push("a", Purpose::Delivery), Err(JobError::Busy { retry_after }));
    }
    assert_eq!(test.push("a", Purpose::Accept), Ok(()));
    assert_eq!(test.queue.recent_cost("a", NOW + COST_LIFETIME), Duration::ZERO);
}

#[test]
fn only_a_waiting_job_can_be_withdrawn() {
    let mut test = TestQueue::new();
    test.push("a", Purpose::Accept).unwrap();
    test.start_all();
    test.push("a", Purpose::Accept).unwrap();
    assert_eq!(test.queue.withdraw(&key("a"), 0, Purpose::Accept, NOW), None);
    assert!(matches!(test.queue.withdraw(&key("a"), 1, Purpose::Accept, NOW), Some(JobError::Busy { .. })));
    test.queue.end_turn(&key("a"), VecDeque::new());
    assert_eq!(test.start_all(), []);
}

#[test]
fn a_full_queue_refuses_only_its_own_tenant() {
    let mut test = TestQueue::new();
    (0..MAX_QUEUED_JOBS).for_each(|_| test.push("a", Purpose::Accept).unwrap());
    assert!(matches!(test.push("a", Purpose::Accept), Err(JobError::Busy { .. })));
    assert_eq!(test.push("b", Purpose::Accept), Ok(()));
}
