"""Find the doubts about a formal verdict. `gong.findings` names them, and `survey` collects them.

Every entry point asks for them, also for the largest histories. So each search looks at columns or at the
first operations, and creates all operations only once it has a suspicion.
"""
