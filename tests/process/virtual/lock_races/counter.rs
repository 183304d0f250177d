// The same as counter.c. The compiler inlines the fast paths of the mutexes.
use std::sync::Mutex;
use std::{env, process, thread, time::Duration};

static COUNTER: Mutex<u64> = Mutex::new(0);
static OUTER: Mutex<()> = Mutex::new(());

#[inline(never)]
fn load_counter() -> u64 {
    *COUNTER.lock().unwrap()
}

#[inline(never)]
fn store_counter(value: u64) -> bool {
    std::mem::replace(&mut *COUNTER.lock().unwrap(), value) != value - 1
}

fn increment(is_safe: bool) {
    loop {
        let guard = is_safe.then(|| OUTER.lock().unwrap());
        if store_counter(load_counter() + 1) {
            eprintln!("an update was lost");
            process::exit(1);
        }
        drop(guard);
        thread::sleep(Duration::from_millis(3));
    }
}

fn main() {
    let is_safe = env::args().nth(1).unwrap() != "racy";
    thread::spawn(move || increment(is_safe));
    increment(is_safe);
}
